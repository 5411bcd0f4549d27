/** Starts one part of the library, stops it, and prints what still keeps the process alive. */
import assert from 'node:assert';
import { createHook } from 'node:async_hooks';
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { connectAgent } from '../../src/client/client.ts';
import { createDaemon } from '../../src/main.ts';
import { keepStoreLimit, listAgents, openWorkstation } from '../../src/manager/embed.ts';

const [root, url, credsPath] = process.argv.slice(2);
const journal = { tell() {} };
const timers = new Map();
createHook({
  init: (id, type, _, timer) => type === 'Timeout' && timers.set(id, { timer, stack: new Error().stack }),
  destroy: (id) => timers.delete(id),
}).enable();
Error.stackTraceLimit = 14;

/** A timer that ends at once does no harm. */
async function report(part: string): Promise<void> {
  await pause(50);
  const left = [...timers.values()].filter(
    ({ timer }) => timer.hasRef() && !timer._destroyed && timer._idleTimeout > 300,
  );
  process.stdout.write(
    `${JSON.stringify({ part, left: left.map(({ stack }) => stack.split('\n').slice(6).join('\n')) })}\n`,
  );
  timers.clear();
}

const store = {
  identity: () => ({ kind: 'injected', coordinate: 'test' }),
  read: async (name) => readFileSync(`${root}/secrets/${name}.creds`, 'utf8'),
};

function startDaemon() {
  const daemon = createDaemon({ space: 'main', store, server: url, journal, standby: true, signals: false });
  const ended = daemon.run().then((end) => assert.equal(end.code, 0, end.message));
  return { daemon, stop: () => Promise.all([daemon.stop(), ended]) };
}
const connect = () => connectAgent({ url, creds: readFileSync(credsPath), journal, presence: { kind: 'agent' } });
const ignore = () => {};

await startDaemon().stop();
await report('a daemon that starts');

const serving = startDaemon();
const first = await connect();
while (!(await first.pendingCount().catch(ignore))) await pause(50);
await first.join('team.a');
await first.post({ channel: 'team.a', text: 'hello' });
await first.close();
const standby = startDaemon();
await pause(500);
await standby.stop();
await serving.stop();
await report('a daemon that serves, and its standby');

const running = startDaemon();
const station = await openWorkstation({ root, space: 'main', url });
await listAgents(station);
const stop = new AbortController();
const kept = keepStoreLimit(station, { journal }, stop).catch(ignore);
const agent = await connect();
while (!(await agent.pendingCount().catch(ignore))) await pause(50);
for (const [part, waitMs] of [
  ['at once', 0],
  ['while it waits', 500],
]) {
  const busy = await connect();
  const calls = Promise.allSettled([
    busy.join('team.b'),
    busy.take({ waitMs: 60_000 }),
    busy.ask({ channel: 'team.a', text: part }),
    busy.post({ channel: 'team.a', text: part }),
    busy.history('team.a'),
  ]);
  await pause(waitMs);
  await busy.close();
  await calls;
}
await agent.close();
stop.abort();
await kept;
await station.close();
await running.stop();
await report('clients with calls under way, and a workstation');
