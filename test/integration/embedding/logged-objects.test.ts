/** A program may log whatever the four entry points return. */
import { inspect } from 'node:util';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import * as library from '../../../src/embedding/manager.ts';
import { createDaemon } from '../../../src/main.ts';
import { startMesh } from '../../../src/testing/mesh.ts';

const SEED = /S[OAU][A-Z2-7]{56}/;

/**
 * What `console.log` shows at any depth, with each object only where it first appears. Actors refer to each other on so many
 * paths that `inspect` would otherwise give up after 128 MB of repetitions.
 */
function inspected(value: unknown): string {
  const expanded = new WeakSet();
  function onlyOnce(this: object, depth: number) {
    if (expanded.has(this)) return '[shown above]';
    if (depth === Number.POSITIVE_INFINITY) expanded.add(this);
    return this;
  }
  Object.defineProperty(Object.prototype, inspect.custom, { value: onlyOnce, configurable: true, writable: true });
  try {
    const text = inspect(value, { depth: Number.POSITIVE_INFINITY, maxArrayLength: null, maxStringLength: null });
    expect(text.includes('Inspection interrupted prematurely'), 'the stack is too small').toBe(false);
    return text;
  } finally {
    delete Object.prototype[inspect.custom];
  }
}

/** What pino, `JSON.stringify` and `console.log` show. */
function shown(value: unknown): string {
  const lines = [inspected(value)];
  const log = pino({}, { write: (line) => void lines.push(line) });
  log.info(value);
  log.info({ nested: [{ value }] });
  const seen = new WeakSet();
  const once = (_, each) => {
    if (typeof each === 'bigint' || seen.has(each)) return undefined;
    if (typeof each === 'object' && each !== null) seen.add(each);
    return each;
  };
  return [...lines, JSON.stringify(value, once)].join('\n');
}

it('no object of the libraries shows a private key, which can still be read by name', async () => {
  const mesh = await startMesh();
  onTestFinished(() => mesh.stop());
  const { root, space, url, manager } = mesh;
  const station = await library.openWorkstation({ root, space, url });
  onTestFinished(() => station.close());
  const grant = { read: ['team'], post: ['team'], direct: true };
  const added = await library.addAgent(station, { name: 'bob', ...grant });
  const granted = await manager.grantAgent({ principal: added.principal, addRead: ['news'] });
  const rotated = await library.rotateAgent(station, { principal: added.principal });
  const actors = new Set();
  const bob = await connectAgent({ url, creds: rotated.creds, inspect: ({ actorRef }) => actors.add(actorRef) });
  onTestFinished(() => bob.close());
  const ann = await mesh.agent('ann', grant);
  const joined = await bob.join('team');
  const posted = await ann.post({ channel: 'team', text: 'one' });
  const jobs = [];
  const working = bob.work((job) => void jobs.push(job), { limit: 1 });
  await working;
  await ann.post({ channel: 'team', text: 'two' });
  const reading = bob.read({ follow: true });
  const post = await reading[Symbol.asyncIterator]().next();
  const daemon = createDaemon({ root, space, server: url, signals: false, journal: { tell: () => {} } });
  await daemon.run();

  const objects = {
    ...{ mesh, station, daemon, added, granted, rotated, ann, bob, joined, posted, jobs, working, reading, post },
    [`${actors.size} actors of a client`]: [...actors],
    addedByManager: await manager.addAgent({ name: 'cy' }),
    credential: library.readCreds(rotated.creds, ''),
    own: station.credential(),
    handshakes: library.bindHandshakes(station),
  };
  // A key that is there is found, also behind all actors.
  const shared = { held: new Map([[1, Promise.resolve(added.creds)]]) };
  expect(inspected([actors, shared, shared]).split(SEED)).toHaveLength(2);
  const leaking = Object.entries(objects).filter(([, value]) => SEED.test(shown(value)));
  expect(leaking.map(([name]) => name)).toEqual([]);
  for (const secret of [added.creds, granted.creds, station.keys.operator.operator.seed]) expect(secret).toMatch(SEED);
}, 300_000);
