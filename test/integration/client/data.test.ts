/** `data` as shorthand for one part of JSON, and what else a program's first test needs of the library. */
import { expect, it, vi } from 'vitest';
import { dataOf, textOf } from '../../../src/client/client.ts';
import { grantAgent, openWorkstation, readCreds, retire, rotateAgent } from '../../../src/manager/embed.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { offices } from '../../support/office.ts';

const meshJournal = new TestJournal();
const { office, mesh } = offices({ journal: meshJournal });
const channel = 'team.log';
const VALUES = [{ count: 2 }, [], 0, false, null, ''];
const partsOf = (data) => [{ kind: 'data', data }];
const warningsOf = (journal) =>
  journal.told.filter(({ name }) => name === 'client.ignored').map(({ facts }) => `${facts.call} ${facts.what}`);

it('post and reply send data as one part, also 0, false and null', async () => {
  const { boss, clerk, journal } = await office();
  const last = async () => (await boss.history(channel)).items.at(-1).msg;
  for (const data of VALUES) {
    await boss.post({ channel, data, text: undefined });
    const posted = await last();
    expect([posted.parts, dataOf(posted), 'data' in posted]).toEqual([partsOf(data), data, false]);
    await clerk.reply(posted, { data });
    expect(await last()).toMatchObject({ replyTo: posted.id, parts: partsOf(data) });
  }
  expect(warningsOf(journal)).toEqual([]);
});

it('ask, job.ask and a handler’s result carry data, also with an id', async () => {
  const [{ to, boss, clerk, journal }, inner] = [await office(), await office()];
  void inner.clerk.work(({ message }) => ({ data: dataOf(message) }));
  void clerk.work(async ({ message, ask }) => {
    // The id of a child, as the name of a step: without content, the call would only wait.
    const id = `child-${'a'.repeat(24)}`;
    return { data: dataOf(await ask({ to: inner.to, id, data: dataOf(message) })) };
  });
  for (const [n, data] of VALUES.entries()) {
    expect((await boss.ask({ to, id: `job-${n}`, data })).parts).toEqual(partsOf(data));
  }
  expect([...warningsOf(journal), ...warningsOf(inner.journal)]).toEqual([]);
});

it('dataOf returns the first data part, or undefined', () => {
  expect(dataOf({ parts: [{ kind: 'text', text: '1' }] })).toBeUndefined();
  expect(dataOf({ parts: [{ kind: 'a.b', data: 1 }, ...partsOf(null), ...partsOf(3)] })).toBeNull();
});

it('data that is no JSON is refused by its name', async () => {
  const { boss } = await office();
  await expect(boss.post({ channel, data: { at: new Map() } })).rejects.toThrow('data.at cannot be written as JSON');
  await expect(boss.post({ channel, data: undefined })).rejects.toThrow('it is empty');
});

it('data beside text or parts is refused, even if those are empty, and parks the job of a handler that returns it', async () => {
  const { to, boss, clerk } = await office();
  const refusal = `"data" goes in place of text and parts; to send both, use parts: [{ kind: 'data', data }]`;
  for (const beside of [{ text: 'go' }, { text: '' }, { parts: [] }, { parts: null }]) {
    await expect(boss.post({ channel, ...beside, data: 1 })).rejects.toThrow(refusal);
    await expect(boss.ask({ to, id: 'job', ...beside, data: 1 }, { waitMs: 0 })).rejects.toThrow(refusal);
  }
  const reasons = [];
  const both = { text: 'go', data: 1 };
  void clerk.work(
    ({ message, ask }) =>
      message.id === 'both' ? both : ask({ to: 'nobody', ...both }).catch(({ message }) => message),
    { onOutcome: ({ reason }) => reasons.push(reason) },
  );
  await expect(boss.ask({ to, id: 'both', text: 'go' })).rejects.toMatchObject({ facts: { outcome: 'parked' } });
  const answer = await boss.ask({ to, id: 'job', text: 'go' });
  expect([reasons[0], textOf(answer)]).toEqual([expect.stringContaining(refusal), expect.stringContaining(refusal)]);
  await expect(boss.reply(answer, both)).rejects.toThrow(refusal);
});

it('a result with data beside another field is parked', async () => {
  const { to, boss, clerk } = await office();
  class Outcome {
    data = 1;
    get error() {
      return 'failed';
    }
  }
  const results = [
    { data: null, error: 'failed' },
    { data: 1, error: undefined },
    { data: undefined },
    Object.assign(new Error('failed'), { data: 1 }),
    new Outcome(),
  ];
  void clerk.work(({ message }) => results[Number(textOf(message))]);
  for (const n of results.keys()) {
    await expect(boss.ask({ to, text: String(n) })).rejects.toMatchObject({ facts: { outcome: 'parked' } });
  }
});

it('the manager’s calls take a bare name as one of the owner local', async () => {
  const { manager, root, space, url } = mesh();
  const principal = 'local.Bare';
  for (const name of ['Bare', 'other']) await manager.addAgent({ name });
  await manager.addAgent({ name: 'Bare', owner: 'acme' });
  expect(await manager.grantAgent({ principal: 'Bare', read: ['a'] })).toMatchObject({ principal, read: ['a'] });
  const station = await openWorkstation({ root, space, url });
  try {
    expect(await grantAgent(station, { principal: 'Bare', addRead: ['b'] })).toMatchObject({ read: ['a', 'b'] });
    expect(await rotateAgent(station, { principal: 'Bare' })).toMatchObject({ principal });
    expect(await retire(station.ports, { principal: 'other' })).toMatchObject({ end: 'retired' });
  } finally {
    await station.close();
  }
  expect(await manager.retireAgent({ principal: 'Bare' })).toMatchObject({ principal, end: 'retired' });
  const living = (await manager.listAgents({ living: true })).map((agent) => agent.principal);
  expect(living.filter((name) => /Bare|other/.test(name))).toEqual(['acme.Bare']);
  for (const wrong of ['no name', '', 7]) {
    await expect(manager.retireAgent({ principal: wrong })).rejects.toMatchObject({ code: 'rail.bad-args' });
  }
});

it('the clients of mesh.agent() log to the journal of the mesh', async () => {
  const agents = [await mesh().agent('logger', { post: [channel] }), await mesh().agent('logger')];
  for (const [n, agent] of agents.entries()) await agent.post({ channel, text: 'go', [`odd${n}`]: 1 });
  expect(warningsOf(meshJournal)).toEqual(['post() the field "odd0"', 'post() the field "odd1"']);
});

it('a client’s credential and a workstation name the globals of jsdom and happy-dom as the cause', async () => {
  const { manager, root, space, url } = mesh();
  const { creds } = await manager.addAgent({ name: 'browser' });
  // The mesh runs in this process, so a global is replaced only for the synchronous start of a call.
  const withGlobal = async (name, value, call) => {
    vi.stubGlobal(name, value);
    try {
      return call();
    } finally {
      vi.unstubAllGlobals();
    }
  };
  const reading = withGlobal('Uint8Array', class extends Uint8Array {}, () => readCreds(creds, 'file'));
  await expect(reading).rejects.toMatchObject({ code: 'start.globals' });
  class OtherController {
    signal = {};
  }
  const opening = withGlobal('AbortController', OtherController, () => openWorkstation({ root, space, url }));
  await expect(opening).rejects.toMatchObject({ code: 'start.globals' });
});
