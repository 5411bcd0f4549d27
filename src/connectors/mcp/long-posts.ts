/**
 * Keeps the posts that `inbox` truncated. Once one is confirmed, the mesh may have nothing of it any more: the history
 * of a channel is limited, and messages from a provider plane are not in it.
 *
 *   <COTAL_HOME>/mcp/<owner>.<actor>.<uid>/<time>.<hash of channel and id>.json     (0600)
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { type Member, memberKey } from '../../domain/names.ts';
import { cotalHome } from '../../services/local/broker/nats-binary.ts';
import {
  namesIn,
  readJsonFile,
  SECRET_FILE,
  SECRET_FOLDER,
  writeAtomic,
} from '../../services/local/workspace/files.ts';
import { rmSync } from '../../services/local/workspace/workspace-fs.ts';
import { type Shown, shownSchema } from './shown.ts';

const KEPT = 1_000;
const KEPT_IN_MEMORY = 50;

const folderOf = (member: Member): string => join(cotalHome(), 'mcp', memberKey(member));
const endingOf = (channel: string, id: string): string =>
  `.${createHash('sha256').update(`${channel} ${id}`).digest('hex')}.json`;

export class LongPosts {
  /** Those that could not be written, as into a read-only home. They last as long as the server. */
  readonly #unwritten: { readonly key: string; readonly post: Shown }[] = [];
  readonly #warn: (line: string) => void;

  constructor(warn: (line: string) => void) {
    this.#warn = warn;
  }

  keep(member: Member, post: Shown): void {
    if (this.find(member, post.channel, post.id).some((kept) => isDeepStrictEqual(kept, post))) return;
    const [folder, ending] = [folderOf(member), endingOf(post.channel, post.id)];
    try {
      // After a step back of the clock, it would otherwise be the first to be removed.
      const at = Math.max(Date.now(), ...namesIn(folder).map((name) => (Number.parseInt(name, 10) || 0) + 1));
      writeAtomic(join(folder, `${at}${ending}`), JSON.stringify(post), SECRET_FILE, SECRET_FOLDER);
      for (const old of namesIn(folder).sort().slice(0, -KEPT)) rmSync(join(folder, old), { force: true });
    } catch (error) {
      if (this.#unwritten.length === 0) this.#warn(`! long posts are kept only in memory: ${messageOf(error)}`);
      if (this.#unwritten.push({ key: folder + ending, post }) > KEPT_IN_MEMORY) this.#unwritten.shift();
    }
  }

  /** There may be several, because senders choose their ids. */
  find(member: Member, channel: string, id: string): Shown[] {
    const [folder, ending] = [folderOf(member), endingOf(channel, id)];
    const found = this.#unwritten.filter(({ key }) => key === folder + ending).map(({ post }) => post);
    try {
      const names = namesIn(folder).filter((name) => name.endsWith(ending));
      return [...found, ...names.flatMap((name) => readJsonFile(join(folder, name), shownSchema) ?? [])];
    } catch {
      // The channel's history may still have it.
      return found;
    }
  }
}
