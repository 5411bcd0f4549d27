/** A client holds a post while it is cut off, and no daemon can tell it whether the store is still the same. */
import { expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { joinDurably, untilHandedOff } from '../../support/agents.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const cotal = async (...words) => expect(await mesh.ws.run(words)).toMatchObject({ code: 0 });
const up = () => cotal('up', '--detach', '--port', new URL(mesh.url).port);
const takeOne = async (agent) => (await Array.fromAsync(agent.read({ limit: 1, idleMs: 60_000 })))[0];
const pendingOf = async (agent) => (await agent.peek()).items.map(({ msg }) => textOf(msg));

const confirmed = (post) =>
  until(async () => {
    const { kind } = await post.confirm();
    return kind !== 'unanswered' && kind;
  }, 'the confirmation is not answered');

/** A line to the mesh that stays cut while `work` runs. */
async function line() {
  const proxy = await TcpProxy.to(() => mesh.url);
  onTestFinished(() => proxy.close());
  const cutDuring = async (work) => {
    proxy.refuse(true);
    proxy.cut();
    await work();
    proxy.refuse(false);
  };
  return { url: proxy.url, cutDuring };
}

async function members(...names) {
  const added = {};
  for (const name of names) {
    added[name] = await mesh.add(name);
    await joinDurably(await mesh.connect(added[name]), `team.${name}`);
  }
  return added;
}

it('a confirmation from before a restore leaves the new post that has its number', async () => {
  const added = await members('alone', 'unnamed', 'reading');
  const names = Object.keys(added);
  const sender = await mesh.add('sender');
  const { restore } = await mesh.backUp();
  const postToAll = async (text) => {
    const agent = await mesh.connect(sender);
    for (const name of names) {
      await agent.post({ channel: `team.${name}`, text });
      await untilHandedOff(await mesh.connect(added[name]), 1);
    }
  };
  await postToAll('old');
  const [first, second] = [await line(), await line()];
  const alone = await takeOne(await mesh.connect(added.alone, { url: first.url }));
  await cotal('down', 'delivery');
  const unnamed = await takeOne(await mesh.connect(added.unnamed, { url: second.url }));
  const reader = await mesh.connect(added.reading, { url: second.url });
  await (await takeOne(reader)).retryLater({ delayMs: 1 });
  const reading = await takeOne(reader);

  await second.cutDuring(async () => {
    await first.cutDuring(async () => {
      await restore();
      await postToAll('new');
      for (const name of names)
        await (await takeOne(await mesh.connect(added[name]))).retryLater({ delayMs: 3_600_000 });
      await cotal('down', 'delivery');
    });
    expect.soft(await confirmed(alone)).toBe('noted');
    await up();
  });
  expect.soft(await confirmed(unnamed)).toBe('noted');
  // The broker counts its deliveries from 1 again, which only makes this client doubt the post that it holds.
  await (await mesh.connect(sender)).post({ channel: 'team.reading', text: 'next' });
  await until(() => reader.pendingCount(), 'the reader is not back');
  expect(textOf((await takeOne(reader)).message)).toBe('next');
  expect.soft(await confirmed(reading)).toBe('noted');

  const left = await Promise.all(names.map(async (name) => pendingOf(await mesh.connect(added[name]))));
  expect(left).toEqual([['new'], ['new'], ['new', 'next']]);
});

it('a confirmation from before a restart counts without a daemon, also for a post that came from a backup', async () => {
  const added = await members('restored', 'fresh');
  const sender = await mesh.add('writer');
  await (await mesh.connect(sender)).post({ channel: 'team.restored', text: 'job' });
  await untilHandedOff(await mesh.connect(added.restored), 1);
  await (await mesh.backUp()).restore();
  await (await mesh.connect(sender)).post({ channel: 'team.fresh', text: 'job' });
  const { url, cutDuring } = await line();
  const held = [];
  for (const each of Object.values(added)) held.push(await takeOne(await mesh.connect(each, { url })));

  await cutDuring(async () => {
    await cotal('down');
    await up();
    await cotal('down', 'delivery');
  });
  for (const post of held) expect(await confirmed(post)).toBe('confirmed');
  await up();
  for (const each of Object.values(added)) expect(await pendingOf(await mesh.connect(each))).toEqual([]);
});
