/** The client warns of what a program passes to no effect, and goes on as it always has. */
import { expect, it } from 'vitest';
import { connectAgent, NotNowError, Plane3Error, textOf } from '../../../src/client/client.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { offices } from '../../support/office.ts';

const { office, connect } = offices();
const channel = 'team.log';
const { signal } = new AbortController();

/** The warnings since the last call, without their prefix. */
const warningsOf = (journal: TestJournal): string[] =>
  journal.told
    .splice(0)
    .filter(({ name }) => name === 'client.ignored')
    .map(({ facts }) => `${facts.call} ignores ${facts.what}`);

it('a post with an unknown field and a signal in its request is stored, and the warning names both and no value', async () => {
  const { boss, journal } = await office();
  await boss.post({ channel, text: 'kept', extra: { secret: 1 }, signal, nothing: undefined });
  expect(warningsOf(journal)).toEqual([
    `post() ignores the fields "extra", "signal"; a signal goes into the options, which are the last argument`,
  ]);
  expect((await boss.history(channel)).items.at(-1).msg.parts).toEqual([{ kind: 'text', text: 'kept' }]);
});

it('every call names what it ignores', async () => {
  const { from, to, boss, clerk } = await office();
  const { seq } = await boss.post({ channel, text: 'go' });
  await boss.post({ to, id: 'job', text: 'go' });
  const [{ message }] = (await clerk.take({ waitMs: 30_000 })).posts;
  const onChannel = (await boss.history(channel)).items.at(-1).msg;
  const job = { to, id: 'other' };
  const odd = { timeout: 5 };
  const calls = [
    ['post() ignores the field "onlyFailures"', (a) => a.post({ channel, text: 'x', onlyFailures: true })],
    ['post() ignores a signal in place of its options', (a) => a.post({ channel, text: 'x' }, signal)],
    ['ask() ignores the field "waitMs"', (a) => a.ask({ channel, text: 'x', waitMs: 1 }, { waitMs: 0 })],
    ['ask() ignores the option "timeout"', (a) => a.ask({ channel, text: 'x' }, { waitMs: 0, ...odd })],
    ['ask() ignores the option "from" beside "to"', (a) => a.ask({ to, text: 'x' }, { waitMs: 0, from })],
    ['ask() ignores the option "onProgress"', (a) => a.ask({ channel, text: 'x' }, { waitMs: 0, onProgress() {} })],
    ['reply() ignores the field "channel"', (a) => a.reply(onChannel, { text: 'x', channel }, { waitMs: 0 })],
    ['noReply() ignores the option "timeout"', (a) => a.noReply({ message, seq }, odd)],
    ['job() ignores the field "signal"', (a) => a.job({ ...job, signal })],
    ['cancel() ignores the option "timeout"', (a) => a.cancel(job, odd)],
    ['join() ignores the option "timeout"', (a) => a.join('team.other', odd)],
    ['leave() ignores the option "timeout"', (a) => a.leave('team.other', odd)],
    ['history() ignores a number in place of its options', (a) => a.history(channel, 5)],
    ['thread() ignores the option "limit"', (a) => a.thread(channel, 'job', { limit: 1 })],
    ['recipients() ignores the option "timeout"', (a) => a.recipients(channel, seq, odd)],
    ['read() ignores the option "waitMs"', async (a) => a.read({ waitMs: 1 })],
    ['setStatus() ignores the status', async (a) => a.setStatus('busy')],
    ...['memberships', 'members', 'pendingCount', 'deliveredCount', 'peek', 'parked', 'take'].map((name) => [
      `${name}() ignores the option "timeout"`,
      (a) => a[name](odd),
    ]),
    ...['retryParked', 'dropParked'].map((name) => [`${name}() ignores the option "timeout"`, (a) => a[name](1, odd)]),
  ];
  for (const [warning, call] of calls) {
    const journal = new TestJournal();
    await using agent = await connect(from, { journal });
    await call(agent).catch((error) => expect(error.code, warning).toMatch(/^(ask\.timeout|post\.denied)$/));
    expect(warningsOf(journal)).toEqual([expect.stringContaining(warning)]);
  }
});

it('so do connectAgent, an open read, its posts, a handler and its NotNowError', async () => {
  const { to, boss } = await office();
  const journal = new TestJournal();
  const clerk = await connect(to, { journal, timeout: 5, presence: { kind: 'bot', every: 1 } });
  for (const id of ['parked', 'worked']) await boss.post({ to, id, text: 'go' });
  const read = clerk.openRead();
  const [post] = await read.take({ limit: 1, waitMs: 30_000, idleMs: 1 });
  await post.park('no', { code: 3 });
  await post.retryLater(5_000);
  await read.end();
  let runs = 0;
  const handler = () => {
    if (runs++ === 0) throw new NotNowError('later', { retryAfter: 35 });
    return { text: 'kept', extra: 1 };
  };
  await clerk.work(handler, { limit: 1, backoffMs: 1 });
  expect(warningsOf(journal).map((line) => line.split(';')[0])).toEqual([
    'connectAgent() ignores the option "timeout"',
    'the option presence of connectAgent() ignores the option "every"',
    'take() ignores the option "idleMs"',
    'park() ignores the option "code"',
    'retryLater() ignores a number in place of its options',
    'NotNowError ignores the option "retryAfter"',
    `a handler's result ignores the field "extra"`,
  ]);
  expect(textOf(await boss.ask({ to, id: 'worked' }))).toBe('kept');
});

it.each([true, false, { endpoint: 'collector' }])('the option tracing: %j is ignored as any other', async (tracing) => {
  const { boss, journal } = await office({ tracing });
  expect((await boss.post({ channel, text: 'kept' })).duplicate).toBe(false);
  expect(warningsOf(journal)).toEqual([expect.stringMatching(/^connectAgent\(\) ignores the option "tracing"/)]);
});

it('a wrong argument is still refused with a code', async () => {
  const { to, boss } = await office();
  await expect.soft(connectAgent('nats://127.0.0.1:1')).rejects.toMatchObject({ code: 'client.option' });
  await expect(boss.ask({ to, id: 5 }, { waitMs: 5_000 })).rejects.toBeInstanceOf(Plane3Error);
});

it('a used id gives the old answer only for the same content', async () => {
  const { to, boss, clerk, journal } = await office();
  void clerk.work(({ message }) => `about ${textOf(message)}`);
  const ask = async (more, options?) => textOf(await boss.ask({ to, id: 'trip', ...more }, options));
  const europe = (data) => ({ text: 'Europe', parts: [{ kind: 'data', data }] });
  for (const same of [europe({ a: 1, b: 2 }), europe({ b: 2, a: 1 }), { text: 'Europe' }, {}])
    expect(await ask(same)).toBe('about Europe');
  for (const other of [{ text: 'Asia' }, europe({ a: 2 })])
    await expect(ask(other)).rejects.toMatchObject({ code: 'ask.used-id' });
  expect(warningsOf(journal)).toEqual([]);
});

it('a warning is not repeated, also by another client, and many different ones are bounded', async () => {
  const { boss, clerk, journal } = await office();
  for (const agent of [boss, boss, clerk]) await agent.post({ channel, text: 'x', extra: 1 });
  expect(journal.count('client.ignored')).toBe(1);
  for (let n = 0; n < 30; n++) await boss.post({ channel, text: 'x', [`field\n${n}`]: 1 });
  expect(warningsOf(journal).slice(1)).toEqual(
    Array.from({ length: 9 }, (_, n) => `post() ignores the field "field\\n${n}"`),
  );
});

it('right calls give no warning, nor do the own fields of a class whose instance is the options', async () => {
  const { to, boss, clerk, journal } = await office();
  class Watcher {
    asked = 0;
    onAsked() {
      this.asked++;
    }
  }
  void clerk.work(() => ({ text: 'done' }));
  const request = { to, id: 'job', text: 'go', contextId: 'talk', mentions: [] };
  await boss.ask(request, new Watcher());
  await boss.job(request, new AbortController());
  await boss.post({ to, text: 'go', onlyFailures: true }, { signal });
  expect(warningsOf(journal)).toEqual([]);
});
