/** A program may log whatever the four entry points return. */
import { inspect } from 'node:util';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import * as library from '../../../src/embedding/manager.ts';
import { createDaemon } from '../../../src/main.ts';
import { startMesh } from '../../../src/testing/mesh.ts';

const SEED = /S[OAU][A-Z2-7]{56}/;

/** What pino, `JSON.stringify` and `console.log` show. */
function shown(value: unknown): string {
  const lines = [inspect(value, { depth: Number.POSITIVE_INFINITY, maxArrayLength: null, maxStringLength: null })];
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
  const leaking = Object.entries(objects).filter(([, value]) => SEED.test(shown(value)));
  expect(leaking.map(([name]) => name)).toEqual([]);
  for (const secret of [added.creds, granted.creds, station.keys.operator.operator.seed]) expect(secret).toMatch(SEED);
}, 300_000);
