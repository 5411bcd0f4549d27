/** A sender that outruns the writer, while daemon and manager are killed. */
import { jetstreamManager } from '@nats-io/jetstream';
import { expect } from 'vitest';
import type { Agent } from '../../src/client/client.ts';
import { spaceKeys } from '../../src/services/local/keys/auth-store.ts';
import { readProcess } from '../../src/services/local/processes/process-record.ts';
import { upTo } from './flood.ts';
import { connectAsAnybody } from './lease-history.ts';
import { until } from './until.ts';
import { runs, type Workstation } from './workstation.ts';

/** Posts each text once, `atOnce` at a time. Returns the refusals by their texts. */
export async function burst(sender: Agent, channel: string, texts: readonly string[], atOnce = 200) {
  const [left, refused] = [[...texts], new Map<string, string>()];
  const work = async () => {
    for (let text = left.shift(); text !== undefined; text = left.shift()) {
      await sender.post({ channel, text, id: text.trimEnd() }).then(
        ({ duplicate }) => expect(duplicate, `${text} was never stored before`).toBe(false),
        (error) => {
          expect(error.code, error.message).toBe('post.refused');
          refused.set(text, error.message);
        },
      );
    }
  };
  await Promise.all(upTo(atOnce).map(work));
  return refused;
}

/** Reads until each of these texts has come. */
export async function receives(member: Agent, texts: readonly string[]): Promise<void> {
  const missing = new Set(texts);
  for await (const post of member.read({ idleMs: 60_000 })) {
    await post.confirm();
    if (missing.delete(post.message.parts[0].text) && missing.size === 0) break;
  }
  expect([...missing]).toEqual([]);
}

export async function withStreams(ws: Workstation, url: string, work) {
  const keys = await spaceKeys({ root: ws.root, space: 'main', create: false });
  const connection = await connectAsAnybody({ url, keys });
  return work((await jetstreamManager(connection, { timeout: 30_000 })).streams).finally(() => connection.close());
}

/** Also spares the wait for its lease. */
async function kill(ws: Workstation, url: string, what: 'delivery' | 'manager'): Promise<void> {
  const { pid } = readProcess({ root: ws.root, space: 'main', what });
  process.kill(pid, 'SIGKILL');
  await until(() => !runs(pid), `the ${what} does not end`);
  const bucket = `cotal_${what}_main`;
  await withStreams(ws, url, (streams) => streams.purge(`KV_${bucket}`, { filter: `$KV.${bucket}.lease.>` }));
}

/** For a mesh with `--history 20` and a slack of 80. */
export async function outrunsThroughKills({ ws, url }, sender: Agent, members: Agent[], channel: string) {
  const counted = async (streams) => (await streams.info('CHAT_main')).state.last_seq;
  const first = await withStreams(ws, url, counted);
  const [texts, refused] = [[] as string[], new Map<string, string>()];
  let areKilled = false;
  const postUntilRefused = async () => {
    for (const left = upTo(2_000); left.length > 0;) {
      const next = left.splice(0, 100);
      texts.push(...next);
      const refusals = await burst(sender, channel, next, 50);
      for (const [text, message] of refusals) refused.set(text, message);
      if (areKilled && refusals.size > 0) return;
    }
  };
  const posting = postUntilRefused();
  await until(async () => (await withStreams(ws, url, counted)) > first + 150, 'the burst does not advance');
  await Promise.all([kill(ws, url, 'delivery'), kill(ws, url, 'manager')]);
  areKilled = true;
  await posting;
  expect(refused.size).toBeGreaterThan(0);
  for (const message of refused.values()) expect(message).toMatch(/as far ahead on this channel/);
  expect(await ws.run(['up', '--detach'])).toMatchObject({ code: 0 });
  expect([...(await burst(sender, channel, [...refused.keys()]))]).toEqual([]);
  await Promise.all(members.map((member) => receives(member, texts)));
  expect((await ws.run(['doctor'])).stdout).toMatch(/✓ delivery\.discarded/);
}
