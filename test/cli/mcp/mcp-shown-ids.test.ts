/** A name that MCP has shown leads back to its own post, or is refused. The model here only repeats what it was shown. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { exactId, spelledId } from '../../../src/connectors/mcp/spelled-ids.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { untilHandedOff } from '../../support/agents.ts';
import { applicationsOf, untilConfirmed } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import '../../support/seed.ts';

reuseProcess();
const mesh = new RunningMesh();
const { application } = applicationsOf(mesh);

const ENDS = ['\ud83c', '\ud83d', '\udce9', '\ufffd', '\ufffdd83c', '\\ud83c', '🎉'];
const OWN_IDS = ENDS.flatMap((end) => [`job ${end}`, `${'x'.repeat(60)}${end}`]);
const IDS = [...OWN_IDS, ...ENDS.flatMap((end) => [182, 199, 250].map((length) => `${'x'.repeat(length)}${end} more`))];
const direct = async (name: string) => mesh.connect(await addAgent(mesh.station, { name, direct: true }));

it('every id has a well-formed spelling that leads back to it', async () => {
  const id = fc.array(fc.constantFrom(...ENDS, 'd83c', 'fffd', 'ff', 'd')).map((pieces) => pieces.join(''));
  const isKept = (each: string) => spelledId(each).isWellFormed() && exactId(spelledId(each)) === each;
  await fc.assert(fc.property(id, isKept), { numRuns: 10_000 });
});

it('a reply by a shown id answers and confirms its own post, and keeps its context', async () => {
  const posts = IDS.map((id) => ({ id, contextId: id, text: 'question' }));
  const { channel, reader, writer } = await mesh.pending('ids', posts);
  const { call } = await application('ids', { confirm: 'explicit' });
  const shown = [];
  while (shown.length < IDS.length) shown.push(...(await call('inbox', { wait_seconds: 50 })).posts);
  for (const { id, context_id } of shown) {
    expect(await call('post', { channel, reply_to: id, context_id, text: 'yes' })).toMatchObject({ confirmed: true });
  }
  const { items } = await writer.history(channel, { from: 'ids', limit: 200 });
  expect(items.map(({ msg }) => [msg.replyTo, msg.contextId])).toEqual(IDS.map((id) => [id, id]));
  await untilConfirmed(reader);
});

it('a new server reads on, continues a context, and answers a direct post by what another has shown', async () => {
  const [asker] = [await direct('asker'), await direct('asked')];
  const jobs = ENDS.map((end) => ({ to: 'asked', id: `job ${end}` }));
  for (const job of jobs) await asker.post({ ...job, contextId: job.id, text: job.id });
  const { posts } = await (await application('asked')).call('history', { channel: 'to.asked' });
  const { call } = await application('asked');
  for (const [at, { id, seq, context_id }] of posts.entries()) {
    expect(await asker.job(jobs[at])).toMatchObject({ state: 'queued' });
    await call('post', { to: 'asker', reply_to: id, context_id, text: 'yes' });
    expect(await asker.job(jobs[at])).toMatchObject({ state: 'answered', reply: { contextId: jobs[at].id } });
    expect((await call('history', { channel: 'to.asked', id })).posts).toMatchObject([{ seq }]);
  }
});

it('a new server repeats and cancels each own job by the id that another has shown', async () => {
  const [boss, clerk] = [await direct('boss'), await direct('clerk')];
  const earlier = await application('boss');
  const sent = [];
  for (const id of OWN_IDS) sent.push(await earlier.call('post', { to: 'clerk', id: spelledId(id), text: 'work' }));
  await untilHandedOff(clerk, OWN_IDS.length);
  const { call } = await application('boss');
  for (const [at, { id, seq }] of sent.entries()) {
    expect(await call('post', { to: 'clerk', id, text: 'work' })).toMatchObject({ id, seq, duplicate: true });
    expect(await call('ask', { to: 'clerk', id, wait_seconds: 0 })).toMatchObject({ id, state: 'queued' });
    expect(await call('cancel', { to: 'clerk', id })).toMatchObject({ id, cancelled: true });
    expect(await boss.job({ to: 'clerk', id: OWN_IDS[at] })).toMatchObject({ seq, state: 'gone' });
  }
});
