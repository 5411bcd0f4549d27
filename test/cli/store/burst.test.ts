/** Many posts at once, written in the plain way, on a mesh with its daemon and manager. Their times are in `bench -- burst`. */
import { readFileSync } from 'node:fs';
import { connect, credsAuthenticator } from '@nats-io/transport-node';
import { expect, it, onTestFinished } from 'vitest';
import { upTo } from '../../support/flood.ts';
import { setMaxStore } from '../../support/max-store.ts';
import { withStreams } from '../../support/outrun.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh(['--max-store', '50M'], {}, { manager: true });

/** Counts the attempts to post on a channel, as a live subscriber sees them. */
async function attemptsOn(channel: string): Promise<() => Promise<number>> {
  const { credsPath } = await mesh.add(`tap_${channel.replace('.', '_')}`);
  const authenticator = credsAuthenticator(readFileSync(credsPath));
  const tap = await connect({ servers: mesh.url, authenticator, inboxPrefix: `_INBOX_${authenticator().nkey}` });
  onTestFinished(() => tap.close());
  const heard = tap.subscribe(`cotal.main.chat.*.*.${channel}`, { callback: () => {} });
  await tap.flush();
  return () => tap.flush().then(() => heard.getReceived());
}

async function absentMembers(channel: string, count: number): Promise<void> {
  for (const n of upTo(count)) await (await mesh.member(`${channel.replace('.', '_')}${n}`, channel)).close();
}

/** An agent, with the events of its machines. */
async function inspected(name: string) {
  const events = [];
  const inspect = ({ type, event }) => type === '@xstate.event' && events.push(event);
  return { agent: await mesh.connect(await mesh.add(name), { inspect }), events };
}

it('1,000 posts of 10 KB that wait for --max-store are hardly sent more than once, and inspect sees no text', async () => {
  await absentMembers('team.a', 5);
  await setMaxStore(mesh, 50);
  const attempts = await attemptsOn('team.a');
  const { agent, events } = await inspected('ann');
  // The limit leaves 4 MB at a time, and a running manager can move it on faster than a slow sender gets there.
  const manager = mesh.ws.recorded('manager');
  process.kill(manager, 'SIGSTOP');
  const posting = upTo(1_000).map(() => agent.post({ channel: 'team.a', text: 'private'.padEnd(10_000) }));
  const isReached = () => events.some(({ type, limit }) => type === 'limit.reached' && limit === 'store');
  await until(isReached, 'the posts do not reach the limit').finally(() => process.kill(manager, 'SIGCONT'));
  await Promise.all(posting);
  expect(await attempts()).toBeLessThan(1_500);
  expect(JSON.stringify(events)).not.toContain('private');
  await setMaxStore(mesh, 0);
});

it('Promise.all over 5,000 posts stores each once and in order, and another agent’s post does not wait for them', async () => {
  const [bob, cid] = [await mesh.member('bob'), await mesh.member('cid')];
  const posting = upTo(5_000).map((text) => bob.post({ channel: 'team.b', text }));
  await posting[0];
  const other = await cid.post({ channel: 'team.b', text: 'another' });
  const seqs = (await Promise.all(posting)).map(({ seq }) => seq);
  expect(seqs).toEqual(seqs.toSorted((a, b) => a - b));
  expect(seqs.at(-1) - seqs[0]).toBe(5_000);
  expect(other.seq - seqs[0]).toBeLessThan(2_500);
});

it('an import goes on by what the daemon says of its writer', async () => {
  await absentMembers('team.c', 10);
  const { agent, events } = await inspected('dan');
  // A daemon that pauses for seconds is not waited for, so the import lasts until it has answered.
  const allowances = () => events.filter(({ output }) => output?.type === 'writer.near');
  const importSome = () => Promise.all(upTo(600).map((text) => agent.post({ channel: 'team.c', text })));
  await until(() => importSome().then(() => allowances().length > 2), 'the writer never comes near', 60_000);
  expect(events).toContainEqual({ type: 'lead.used' });
});

it('an aborted post is never sent, and those that were under way report that they are stored', async () => {
  const attempts = await attemptsOn('team.d');
  const eve = await mesh.member('eve');
  const stop = new AbortController();
  const post = (text: string) => eve.post({ channel: 'team.d', text }, { signal: stop.signal });
  const posting = upTo(2_000).map(post);
  await posting[0];
  stop.abort('enough');
  const outcomes = await Promise.allSettled([...posting, post('too late')]);
  const stored = outcomes.findIndex(({ status }) => status === 'rejected');
  expect(stored).toBeLessThan(2_000);
  expect(new Set(outcomes.slice(stored).map(({ reason }) => reason))).toEqual(new Set(['enough']));
  await eve.post({ channel: 'team.d', text: 'last' });
  expect(await attempts()).toBe(stored + 1);
});

it('close() first stores the posts that were made before it', async () => {
  const fay = await mesh.member('fay');
  const posting = Promise.all(upTo(1_000).map((text) => fay.post({ channel: 'team.e', text })));
  await Promise.all([posting, fay.close()]);
  const subjects_filter = 'cotal.main.chat.local.fay.team.e';
  const { state } = await withStreams(mesh.ws, mesh.url, (streams) => streams.info('CHAT_main', { subjects_filter }));
  expect(state.subjects[subjects_filter]).toBe(1_000);
});
