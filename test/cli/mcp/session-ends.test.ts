/** A session is told when its work, or its wait, is over. The tests play the model and the person, in a stand-in for Claude Code. */
import { expect, it } from 'vitest';
import { addAgent } from '../../../src/manager/embed.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { install, manualSession, STAND_IN } from '../../support/sessions.ts';
import { until } from '../../support/until.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const add = (name: string) => addAgent(mesh.station, { name, read: ['team.>'], post: ['team.>'], direct: true });
const cotal = async (line: string) => expect(await ws.run(line.split(' '))).toMatchObject({ code: 0 });
const noticeOf = (fact: string) => `plane3: ${fact}. Call the tool inbox with addressed.`;

async function open(name: string, options = '') {
  install(ws, 'claude', STAND_IN);
  await add(name);
  const session = manualSession(ws, name, options);
  const peer = await mesh.connect(await add(`${name}_peer`));
  const call = (tool: string, input: object) => session.does('call', tool, input);
  const inbox = (more = {}) => call('inbox', { addressed: true, ...more });
  /** Sends a job, which the model fetches at its notice. */
  const give = async (id: string, more = {}) => {
    await peer.post({ to: name, id, text: id });
    await session.nextNotice();
    return inbox(more);
  };
  return { ...session, peer, call, inbox, give };
}

it('a session is woken once when a job that it has handed out is gone, and is promised no wake that will not come', async () => {
  const { call, does, inbox, give, nextNotice, peer } = await open('lead', '--max-wakes 3');
  const ask = async (input: object) => (await call('ask', { text: 'well?', wait_seconds: 0, ...input })).note;
  const [WOKEN, WAIT] = [/A reply wakes you/, /calling ask with its id/];
  const ENDED = noticeOf('1 job that you have handed out will get no reply');
  await Promise.all([add('leaver'), cotal('join team.joined --as lead')]);
  await give('first');
  await call('confirm', { receipts: ['first'] });
  expect(await ask({ channel: 'team.joined' })).toMatch(WOKEN);
  expect(await ask({ channel: 'team.other' })).toMatch(WAIT);

  await ask({ to: 'lead_peer', id: 'confirmed' });
  await peer.confirmAddressed([await until(async () => (await peer.addressed()).items[0], 'the job')]);
  for (const id of ['own', 'unwanted']) expect(await ask({ to: 'lead_peer', id })).toMatch(WOKEN);
  await call('cancel', { to: 'local.lead_peer', id: 'own' });
  await call('post', { to: 'leaver', id: 'left', text: 'do it' });
  await does('end');
  await cotal('job unwanted --cancel');
  expect(await nextNotice()).toBe(ENDED);
  expect(await inbox({ wait_seconds: 50 })).toMatchObject({
    ended: [{ id: 'unwanted', to: 'lead_peer', why: 'gone: it was cancelled' }],
    note: expect.stringContaining('Do not repeat'),
  });
  await does('end');
  await cotal('agent retire leaver');
  expect(await nextNotice()).toBe(ENDED);
  expect(await inbox()).toMatchObject({ ended: [{ id: 'left', why: expect.stringContaining('retired') }] });
  expect(await inbox()).not.toHaveProperty('ended');
  expect(await ask({ to: 'lead_peer' }), 'at --max-wakes').toMatch(WAIT);
});

it('a session is also told of a job whose post it has repeated, as after a timeout', async () => {
  const { call, inbox, nextNotice } = await open('twice');
  await cotal('post --to twice_peer --id job work --as twice');
  expect(await call('post', { to: 'twice_peer', id: 'job', text: 'work' })).toMatchObject({ duplicate: true });
  await cotal('job job --cancel');
  await nextNotice();
  expect(await inbox()).toMatchObject({ ended: [{ id: 'job' }] });
});

it('a session is told that the request above its job was cancelled', async () => {
  const { inbox, nextNotice, peer } = await open('expert');
  const planner = await mesh.connect(await add('planner'));
  void planner.work((job) => job.ask({ to: 'expert', text: 'part' }).then(() => 'done'));
  await peer.post({ to: 'planner', id: 'request', text: 'whole' });
  await nextNotice();
  const [{ id }] = (await inbox()).posts;
  await peer.cancel({ to: 'planner', id: 'request' });
  expect(await nextNotice()).toBe(noticeOf('1 job that you have fetched was cancelled'));
  expect(await inbox()).toMatchObject({ cancelled: [{ id, from: 'local.planner' }], unconfirmed: 0 });
});

it('inbox leaves out a job that a person has stopped, until the next prompt or a new conversation', async () => {
  const { call, does, inbox, give } = await open('halted');
  await give('stopped');
  for (const release of [['prompt', 'go on'], ['clear']]) {
    const [id] = release;
    await does('escape');
    expect(await give(id)).not.toHaveProperty('note');
    const answer = await inbox({ again: true });
    expect(answer).toMatchObject({ posts: [{ id }], unconfirmed: 1 });
    expect(await call('post', { reply_to: `#${answer.posts[0].seq}`, text: 'yes' })).toMatchObject({
      to: 'local.halted_peer',
      confirmed: true,
    });
    expect(await call('inbox', { again: true })).toMatchObject({ posts: [], more: false, unconfirmed: 0 });
    await does(...release);
    expect(await inbox({ again: true })).toMatchObject({ posts: [{ id: 'stopped' }] });
  }
});

it('inbox names once a job that was purged, or whose cancel the daemon has forgotten, or that a restore has lost', async () => {
  const { call, inbox, give, peer } = await open('robbed');
  const [purged] = (await give('purged')).posts;
  await give('cancelled');
  await give('restored');
  await cotal(`purge --post ${purged.seq} --yes`);
  expect(await inbox()).toMatchObject({ withdrawn: [{ id: 'purged', from: 'local.robbed_peer' }] });
  const { restore } = await mesh.backUp();
  const [lost] = (await give('lost')).posts;
  await peer.cancel({ to: 'robbed', id: 'cancelled' });
  await cotal('down');
  await cotal(`up --detach --port ${new URL(mesh.url).port} --durability relaxed`);
  expect(await inbox()).toMatchObject({ withdrawn: [{ id: 'cancelled' }] });
  expect(await inbox()).not.toHaveProperty('withdrawn');

  await restore();
  expect(await inbox()).toMatchObject({
    posts: [{ id: 'cancelled' }, { id: 'restored' }],
    withdrawn: [{ id: 'lost' }],
  });
  const { content } = await call('post', { reply_to: `#${lost.seq}`, text: 'late' });
  expect(content[0].text).toContain('Give the id');
});
