/** The spans of a client with OpenTelemetry's real SDK, and the trace context of commands. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { expect, it, onTestFinished } from 'vitest';
import { NotNowError, ParkNowError, textOf } from '../../../src/client/client.ts';
import { passingOn } from '../../../src/client/tracing/tracing.ts';
import { COTAL } from '../../support/cli.ts';
import { offices } from '../../support/office.ts';
import { until } from '../../support/until.ts';

const { office, connect, cotal, mesh } = offices();
const SECRET = 'confidential';
const TRACE_ID = '0af7651916cd43dd8448eb211c80319c';
const OUTER = { traceparent: `00-${TRACE_ID}-b7ad6b7169203331-01`, tracestate: 'vendor=1' };
const OUTER_ENV = { TRACEPARENT: OUTER.traceparent, TRACESTATE: OUTER.tracestate };

/** Registers the SDK for one test. */
function withSdk() {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  onTestFinished(() => {
    for (const api of [trace, context, propagation]) api.disable();
  });
  const spans = () => exporter.getFinishedSpans();
  /** The names from the root down to a span. */
  const pathOf = (span): string => {
    const parent = spans().find((each) => each.spanContext().spanId === span.parentSpanContext?.spanId);
    return parent === undefined ? span.name : `${pathOf(parent)} > ${span.name}`;
  };
  return { spans, paths: () => spans().map(pathOf).sort() };
}

const inSpan = (name: string, work) =>
  trace.getTracer('host').startActiveSpan(name, (span) => work().finally(() => span.end()));

it('a request, its run, a child and the replies are one trace, without baggage', async () => {
  const { spans, paths } = withSdk();
  const { from, to, boss, clerk } = await office();
  const helper = await connect('helper');
  const got = [];
  const helping = helper.work(
    ({ message }) => {
      got.push(message, propagation.getBaggage(context.active()));
      return inSpan('model', async () => SECRET);
    },
    { limit: 1 },
  );
  const plan = async ({ ask }) => textOf(await ask({ to: 'helper', text: SECRET }));
  // The span in which a worker is started is no parent of its runs.
  const working = inSpan('start', () => clerk.work(plan, { limit: 1 }));
  const baggage = propagation.setBaggage(context.active(), propagation.createBaggage({ user: { value: SECRET } }));
  const request = { to, id: 'job', contextId: 'talk', text: SECRET };
  await context.with(baggage, () => inSpan('request', () => boss.ask(request)));
  await Promise.all([helping, working]);

  const run = `request > ask to.${to} > process to.${to}`;
  const child = `${run} > ask to.helper > process to.helper`;
  expect(paths()).toEqual([
    'request',
    `request > ask to.${to}`,
    run,
    `${run} > ask to.helper`,
    child,
    `${child} > model`,
    `${child} > reply to.${to}`,
    `${run} > reply to.${from}`,
    'start',
  ]);
  const named = (name: string) => spans().find((span) => span.name === name);
  const { traceId, spanId } = named('ask to.helper').spanContext();
  expect([got[0].trace, got[0].parts, got[1]]).toEqual([
    { traceparent: `00-${traceId}-${spanId}-01` },
    [{ kind: 'text', text: SECRET }],
    undefined,
  ]);
  expect([named(`ask to.${to}`).kind, named(`process to.${to}`).kind]).toEqual([SpanKind.PRODUCER, SpanKind.CONSUMER]);
  expect(named(`process to.${to}`).attributes).toEqual({
    'messaging.system': 'plane3',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': `to.${to}`,
    'messaging.client.id': `local.${to}`,
    'messaging.message.id': 'job',
    'messaging.message.conversation_id': 'talk',
    'plane3.from': `local.${from}`,
    'plane3.attempt': 1,
    'plane3.outcome': 'succeeded',
  });
});

it('each outcome is on its span, and neither a text nor the message of an error', async () => {
  const { spans } = withSdk();
  const { to, boss, clerk } = await office();
  const runs = [
    () => Promise.reject(new NotNowError(SECRET)),
    () => Promise.reject(new TypeError(SECRET)),
    ({ signal }) => once(signal, 'abort'),
    () => Promise.reject(new ParkNowError(SECRET)),
  ];
  const working = clerk.work((job) => runs.shift()(job), { limit: 1, backoffMs: 1, timeoutMs: 500 });
  await expect(boss.ask({ to, text: SECRET })).rejects.toMatchObject({ code: 'ask.unanswered' });
  await working;
  for (const channel of ['team.log', 'team.log', 'denied'])
    await boss.post({ channel, id: 'same', text: SECRET }).catch(() => {});

  const shown = spans().map(({ name, attributes, status }) =>
    [name, attributes['plane3.outcome'], status.code === SpanStatusCode.ERROR && attributes['error.type']].join(' '),
  );
  expect(shown).toEqual([
    `process to.${to} deferred false`,
    `process to.${to} failed TypeError`,
    `process to.${to} timeout work.timeout`,
    `process to.${to} rejected ParkNowError`,
    `ask to.${to} parked ask.unanswered`,
    'send team.log sent false',
    'send team.log duplicate false',
    'send denied failed post.denied',
  ]);
  const exported = spans().map(({ name, attributes, status, events }) => ({ name, attributes, status, events }));
  expect(JSON.stringify(exported)).not.toContain(SECRET);
});

it('the span of a run ends at a cancel, and at a stop although the handler goes on', async () => {
  const { spans } = withSdk();
  const { to, boss, clerk } = await office();
  const begun = [];
  void clerk.work(({ message, signal }) => {
    begun.push(message.id);
    return message.id === 'cancelled' ? once(signal, 'abort') : new Promise(() => {});
  });
  for (const id of ['cancelled', 'deaf']) await boss.post({ to, id, text: 'go' });
  await until(() => begun.length === 1, 'the first run');
  await boss.cancel({ to, id: 'cancelled' });
  await until(() => begun.length === 2, 'the second run');
  await clerk.close();
  const runs = spans().filter(({ name }) => name.startsWith('process'));
  expect(runs.map(({ attributes }) => attributes['plane3.outcome'])).toEqual(['withdrawn', 'stopped']);
});

const outcomesOf = (spans, name: string) =>
  spans()
    .filter((span) => span.name === name)
    .map(({ attributes, status }) => attributes['plane3.outcome'] + (status.code === SpanStatusCode.ERROR ? '!' : ''));

it.each([
  ['cancel', 'withdrawn', 'cancelled'],
  ['deploy', 'stopped', 'stopped'],
  ['close', 'stopped', 'stopped'],
])('the %s of a parent of 30 children makes no span an error', async (end, ofRun, ofRequest) => {
  const { spans } = withSdk();
  const { to, boss, clerk } = await office();
  const below = await connect(`below_${end}`);
  const stop = new AbortController();
  const plan = ({ ask }) => Promise.all(Array.from({ length: 30 }, () => ask({ to: below.name, text: 'go' })));
  const working = clerk.work(plan, { limit: 1, signal: stop.signal });
  const asking = boss.ask({ to, id: 'wide', text: 'go' }).catch(() => {});
  await until(async () => (await below.pendingCount()).pending === 30, 'not all are asked');
  if (end === 'cancel') await Promise.all([boss.cancel({ to, id: 'wide' }), asking]);
  else await (end === 'close' ? clerk.close() : stop.abort());
  await Promise.all([working, boss.close(), asking]);
  expect([`ask to.${to}`, `process to.${to}`, `ask to.${below.name}`].map((name) => outcomesOf(spans, name))).toEqual([
    [ofRequest],
    [ofRun],
    Array(30).fill(ofRun),
  ]);
});

it('a wait that is given up is no failure, and a result that is not posted is no success', async () => {
  const { spans } = withSdk();
  const { to, boss, clerk } = await office();
  const stop = new AbortController();
  await boss
    .ask({ to, id: 'cancelled', text: 'go' }, { signal: stop.signal, onAsked: () => stop.abort() })
    .catch(() => {});
  await boss.ask({ to, text: 'go' }, { waitMs: 0 }).catch(() => {});
  const runs = [() => boss.cancel({ to, id: 'cancelled' }).then(() => 'late'), () => 'x'.repeat(2 ** 21)];
  await clerk.work(() => runs.shift()(), { limit: 2 });
  expect(outcomesOf(spans, `ask to.${to}`)).toEqual(['abandoned', 'timeout!']);
  expect(outcomesOf(spans, `process to.${to}`)).toEqual(['withdrawn', 'rejected!']);
});

it('every callback runs in the context of its call, although three users share the client', async () => {
  const { from, to, boss, clerk } = await office();
  const [storage, seen, users] = [new AsyncLocalStorage(), [], ['ann', 'bob', 'cy']];
  const noting = (callback: string, caller: string) => () =>
    void seen.push({ callback, caller, context: storage.getStore() });
  const handler = async ({ message, progress }) => {
    noting('handler', 'worker')();
    progress('busy');
    await clerk.ask({ to: from, replyTo: message.id, text: 'which?' }, { waitMs: 0 }).catch(() => {});
    await until(
      () => seen.filter(({ caller }) => caller === message.id).length === 3,
      () => seen,
    );
    return 'done';
  };
  const working = storage.run('worker', () =>
    clerk.work(handler, { limit: 3, concurrency: 3, onOutcome: noting('onOutcome', 'worker') }),
  );
  const asking = users.map((id) => {
    const callbacks = ['onAsked', 'onQuestion', 'onProgress'].map((name) => [name, noting(name, id)]);
    return storage.run(id, () => boss.ask({ to, id, text: 'go' }, Object.fromEntries(callbacks)));
  });
  await Promise.all([working, ...asking]);
  expect([seen.length, seen.filter(({ caller, context }) => caller !== context)]).toEqual([15, []]);
});

it('the reply of a read loop stays in the trace of its question, and a bad context begins a new trace', async () => {
  const { spans } = withSdk();
  const { from, to, clerk } = await office();
  await (await connect(from, { tracing: passingOn(OUTER) })).post({ to, text: 'good' });
  await (await connect(from, { tracing: passingOn({ traceparent: '00-bad' }) })).post({ to, text: 'bad' });
  for await (const post of clerk.read({ follow: true, limit: 1 })) {
    await clerk.reply(post.message, { text: 'noted' });
    await post.confirm();
  }
  await clerk.work(() => {}, { limit: 1 });
  const [reply, run] = spans();
  expect([reply.spanContext().traceId, reply.spanContext().traceState.serialize()]).toEqual([TRACE_ID, 'vendor=1']);
  expect([run.name, run.parentSpanContext]).toEqual([`process to.${to}`, undefined]);
});

it('without an SDK, a post has no field for a trace, and neither has the reply to one that has it', async () => {
  const { from, to, boss, clerk } = await office();
  const jobs = [];
  void clerk.work(({ message }) => String(jobs.push(message)));
  const traced = await connect(from, { tracing: passingOn(OUTER) });
  const replies = [await boss.ask({ to, text: 'plain' }), await traced.ask({ to, text: 'traced' })];
  expect([...jobs, ...replies].map((message) => 'trace' in message)).toEqual([false, true, false, false]);
});

it("a command gets the context of its post and never its worker's own, and cotal ask and post pass theirs on", async () => {
  const { from, to, boss } = await office();
  const own = { TRACEPARENT: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`, TRACESTATE: 'own=1' };
  cotal(['work', '--as', to, '--reply', '--', 'sh', '-uc', 'echo "[$TRACEPARENT][$TRACESTATE]"'], own);
  const ask = async (env) =>
    JSON.parse((await cotal(['ask', '--to', to, 'go', '--as', from, '--json'], env).ended).stdout);
  const reply = await ask(OUTER_ENV);
  expect([textOf(reply), reply.trace]).toEqual([`[${OUTER.traceparent}][vendor=1]`, undefined]);
  expect(textOf(await ask({ ...OUTER_ENV, TRACEPARENT: 'bad' }))).toBe('[][]');

  const hostile = await connect(from, { tracing: passingOn({ ...OUTER, tracestate: 'a=\0' }) });
  expect(textOf(await hostile.ask({ to, text: 'go' }))).toBe(`[${OUTER.traceparent}][]`);

  await cotal(['post', 'team.traced', 'go', '--as', from], OUTER_ENV).ended;
  expect((await boss.history('team.traced')).items.map(({ msg }) => msg.trace)).toEqual([OUTER]);
});

it("no command loads OpenTelemetry's API, although a program does", async () => {
  const { from, to } = await office();
  const { root, home } = mesh();
  const [hook, log] = [join(root, 'hook.cjs'), join(root, 'opened')];
  // A bundled command opens its modules itself; all others are loaded by Node.js.
  writeFileSync(
    hook,
    `const fs = require('node:fs');
    const { openSync } = fs;
    const log = openSync(${JSON.stringify(log)}, 'a');
    fs.openSync = (file, ...more) => (fs.writeSync(log, file + '\\n'), openSync(file, ...more));
    require('node:module').registerHooks({ load: (url, how, next) => (fs.writeSync(log, url + '\\n'), next(url, how)) });`,
  );
  const loads = async (program: string, ...words: string[]) => {
    writeFileSync(log, '');
    const env = { ...process.env, ...OUTER_ENV, COTAL_HOME: home, NODE_OPTIONS: `--require ${hook}` };
    await promisify(execFile)(program, words, { cwd: root, env });
    return ['xstate', '@opentelemetry/api'].filter((name) => readFileSync(log, 'utf8').includes(`/${name}/`));
  };
  expect(await loads(COTAL, 'post', '--to', to, 'go', '--as', from)).toEqual(['xstate']);
  expect(await loads(COTAL, 'work', '--as', to, '--limit', '1', '--', 'true')).toEqual(['xstate']);
  const program = `const { connectAgent } = await import(${JSON.stringify(import.meta.resolve('plane3/client'))});
    await connectAgent({ url: ${JSON.stringify(mesh().url)}, open: { space: 'main', name: 'x' } }).catch(() => {});`;
  expect(await loads(process.execPath, '--input-type=module', '-e', program)).toEqual(['xstate', '@opentelemetry/api']);
});
