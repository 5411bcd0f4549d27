/**
 * Keeps the posts that `inbox` truncated. Once one is confirmed, the mesh may have nothing of it any more: the history
 * of a channel is limited, and messages from a provider plane are not in it.
 *
 *   <COTAL_HOME>/mcp/<owner>.<actor>.<uid>/<time>.<hash of channel and id>.json     (0600)
 */
import { createHash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Member, memberKey } from '../domain/names.ts';
import { namesIn, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../services/local/files.ts';
import { cotalHome } from '../services/local/nats-binary.ts';
import { type Shown, shownSchema } from './shown.ts';

const KEPT = 1_000;

const folderOf = (member: Member): string => join(cotalHome(), 'mcp', memberKey(member));
const endingOf = (channel: string, id: string): string =>
  `.${createHash('sha256').update(`${channel} ${id}`).digest('hex')}.json`;

export function keepLongPost(member: Member, post: Shown): void {
  const folder = folderOf(member);
  const path = join(folder, `${Date.now()}${endingOf(post.channel, post.id)}`);
  writeAtomic(path, JSON.stringify(post), SECRET_FILE, SECRET_FOLDER);
  for (const old of namesIn(folder).sort().slice(0, -KEPT)) rmSync(join(folder, old), { force: true });
}

/** There may be several, because senders choose their ids. */
export function longPosts(member: Member, channel: string, id: string): Shown[] {
  const [folder, ending] = [folderOf(member), endingOf(channel, id)];
  const names = namesIn(folder).filter((name) => name.endsWith(ending));
  return names.flatMap((name) => readJsonFile(join(folder, name), shownSchema) ?? []);
}
