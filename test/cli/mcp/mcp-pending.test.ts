import { expect, it } from 'vitest';
import { addAgent } from '../../../src/manager/embed.ts';
import { Random } from '../../../src/torture/random.ts';
import { applicationsOf, texts, untilConfirmed } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const { ws } = mesh;
const { application } = applicationsOf(mesh);
const ADDRESSED = { addressed: true };

/** A server of the agent `name`, which is a member of its own channel; another client of that agent; and a peer. */
async function scene(name: string) {
  const channel = `team.${name}`;
  const connect = async (name: string) =>
    mesh.connect(await addAgent(mesh.station, { name, read: ['team.>'], post: ['team.>'], direct: true }));
  const [other, peer] = [await connect(name), await connect(`${name}_peer`)];
  await ws.run(['join', channel, '--as', name]);
  const { call } = await application(name, { confirm: 'explicit' });
  const peek = async () => (await other.askDaemon('peekPending', { keys: true, limit: 200 })).items;
  const pending = async () => (await peek()).map(({ msg }) => msg.id);
  const confirmElsewhere = async (id: string) =>
    other.confirmAddressed((await peek()).filter(({ msg }) => msg.id === id));
  const send = async (id: string, where: object = { to: name }) => {
    const posted = await peer.post({ ...where, id, text: id });
    await until(async () => (await other.askDaemon('writerFloor', {})).floor >= posted.seq, `${id} is fanned out`);
    return posted;
  };
  return { channel, other, peer, call, pending, confirmElsewhere, send };
}

/** Returns what restores the backup. The mesh is then at its old address, or with `isMoved` at another. */
async function backUp(...clients) {
  const { restore } = await mesh.backUp();
  return async ({ isMoved = false } = {}) => {
    await restore({ isMoved });
    for (const client of isMoved ? [] : clients) await until(() => client.pendingCount(), 'a client is back');
  };
}

it.each([
  ['ahead', ADDRESSED, 1_000],
  ['plain', {}, 0],
])('%s: again shows no post that was cancelled, purged or confirmed elsewhere', async (name, way, ahead) => {
  const { channel, other, peer, call, send } = await scene(name);
  await Promise.all(Array.from({ length: ahead }, () => peer.post({ channel, text: 'chatter' })));
  const { seq } = await send('purged');
  for (const id of ['cancelled', 'confirmed', 'open']) await send(id);
  await untilConfirmed(other, ahead + 4);
  const { items } = await other.addressed();
  const seen = [];
  while (seen.length < 4) seen.push(...texts(await call('inbox', way)));
  await peer.cancel({ to: name, id: 'cancelled' });
  await ws.run(['purge', '--post', seq, '--yes']);
  await other.confirmAddressed(items.filter(({ msg }) => msg.id === 'confirmed'));
  expect(await call('inbox', { ...ADDRESSED, again: true })).toMatchObject({ posts: [{ id: 'open' }], unconfirmed: 1 });
});

it('a silent daemon withdraws no post', async () => {
  const { call, send, other } = await scene('silent');
  await send('ahead');
  await call('inbox', ADDRESSED);
  await send('copy');
  expect(texts(await call('inbox', { wait_seconds: 50 }))).toEqual(['copy']);
  await ws.run(['down', 'delivery']);
  expect(await call('inbox', { again: true })).toMatchObject({ posts: [{ id: 'ahead' }, { id: 'copy' }], more: null });
  await ws.run(['up', '--detach']);
  await untilConfirmed(other, 2);
});

it('after a restore, a post that was answered is shown again, and no old receipt counts as confirmed', async () => {
  const { channel, other, call, send, pending } = await scene('restored');
  for (const id of ['answered', 'held']) await send(id, { channel, mentions: ['restored'] });
  const restore = await backUp(other);
  const receipts = (await call('inbox', ADDRESSED)).posts.map(({ receipt }) => receipt);
  expect(await call('post', { channel, reply_to: 'answered', text: 'lost' })).toMatchObject({ confirmed: true });
  await restore();
  await expect(call('confirm', { receipts })).rejects.toThrow(/2 of the posts may be pending again.*Call inbox/s);
  expect(texts(await call('inbox', { wait_seconds: 50 }))).toEqual(['answered', 'held']);
  expect(await call('confirm', { receipts })).toEqual({ unconfirmed: 0 });
  expect(await pending()).toEqual([]);
});

it.each([1, 2])('seed %i: what inbox shows is pending, and what is called confirmed is not', async (seed) => {
  const name = `seed${seed}`;
  const { channel, other, peer, call, send, pending, confirmElsewhere } = await scene(name);
  const random = new Random(seed);
  const [sent, shown, story] = [[], new Map(), []];
  const inbox = async (input: object) => {
    const { posts } = await call('inbox', input);
    const ids = posts.map(({ id }) => id);
    story.push(`inbox ${JSON.stringify(input)}: ${ids}`);
    expect(await pending(), story.join('\n')).toEqual(expect.arrayContaining(ids));
    for (const post of posts) shown.set(post.id, post);
    return ids;
  };
  const mustBeConfirmed = async (id: string) => expect(await pending(), story.join('\n')).not.toContain(id);
  const recent = (all) => random.pick([...all].slice(-5));
  const newId = () => sent[sent.push(`p${sent.length}`) - 1];
  const steps = {
    ask: () => send(newId()),
    mention: () => send(newId(), { channel, mentions: [name] }),
    chatter: () => send(newId(), { channel }),
    fetch: () => inbox({ addressed: random.chance(0.5), again: random.chance(0.5), limit: 1 + random.below(3) }),
    cancel: () => peer.cancel({ to: name, id: recent(sent) }),
    elsewhere: () => confirmElsewhere(recent(sent)),
    reply: async () => {
      const { id, channel } = recent(shown.values());
      if ((await call('post', { channel, reply_to: id, text: 'done' })).confirmed) await mustBeConfirmed(id);
    },
    confirm: async () => {
      const { id, receipt } = recent(shown.values());
      const refusal = await call('confirm', { receipts: [receipt] }).catch((error) => error);
      if (refusal instanceof Error) expect(refusal.message).toContain('pending again');
      else await mustBeConfirmed(id);
    },
  };
  const act = async (count: number) => {
    for (let step = 0; step < count; step++) {
      const kind = random.pick([...Object.keys(steps), 'ask', 'fetch', 'fetch']);
      story.push(kind);
      await steps[kind]();
    }
  };
  await steps.ask();
  await inbox(ADDRESSED);
  await act(20);
  const restore = await backUp(other, peer);
  await act(25);
  story.push('restore');
  await restore();
  await act(25);

  // The model can still get every pending post.
  await until(async () => {
    const ids = await inbox({ again: true });
    await call('confirm', { receipts: ids.map((id) => shown.get(id).receipt) });
    return (await pending()).length === 0;
  }, pending);
});

it('a restore to another address ends the holds of the copies from before it', async () => {
  const { call, send } = await scene('moved');
  await send('saved');
  const restore = await backUp();
  await send('undone');
  const seen = [];
  while (seen.length < 2) seen.push(...texts(await call('inbox')));
  await restore({ isMoved: true });
  expect(texts(await call('inbox', { ...ADDRESSED, again: true }))).toEqual(['saved']);
  expect(await call('confirm', { receipts: ['saved'] })).toEqual({ unconfirmed: 0 });
});
