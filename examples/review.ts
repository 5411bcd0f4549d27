/**
 * `npm run review` plays a short story on a temporary mesh, with a scene for each of four machines: the wait for the rail,
 * the eviction, the provider link and the daemon. The inspector keeps their steps until Enter or Ctrl-C.
 */
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { createDaemon, type DeliveryDaemon } from 'plane3';
import { type Journal, openManager, openWorkstation, waitForRail } from 'plane3/manager';
import { startMesh } from 'plane3/testing';
import type { AnyMachineSnapshot, InspectionEvent } from 'xstate';
import { readNumbers } from '../src/domain/config.ts';
import type { LedgerRow } from '../src/domain/manager/auth-rows.ts';
import { readLinkNumbers } from '../src/domain/provider/link-numbers.ts';
import { readAddress, urlOf } from '../src/inspector/address.ts';
import { watchProcess } from '../src/inspector/watch.ts';
import { stopOf } from '../src/launcher/stopper.ts';
import { pathOf } from '../src/machines/catalogue.ts';
import { familyRows, rowKeyOf } from '../src/manager/bind-family.ts';
import { type HostedLinkOptions, startHostedLink } from '../src/provider/link/hosted-link.ts';
import type { ProviderLink } from '../src/provider/link/link.ts';
import { addHostedWorkspace, serveHosted } from '../src/provider/server/serve.ts';
import { managerIdentity } from '../src/services/local/keys/manager-identity.ts';
import { hostedTokens } from '../src/services/local/workspace/provider-files.ts';

const HOLDERS = 600;
/** A manager's start waits for a minute. */
const WAIT_MS = 8_000;
const PATIENCE_MS = 120_000;
/** Two waits are shorter than usual, so that the story is. */
const env = { COTAL_DELIVERY_BROKER_GONE_MS: '3000', COTAL_PROVIDER_GUIDANCE_MOST_MS: '1000' };
const journal: Journal = { tell: () => {} };
const say = (text: string): void => void process.stdout.write(`${text}\n`);

await using mesh = await startMesh();
// The story starts its own manager and daemon, so only the broker stays.
await mesh.manager.stop();
process.env.COTAL_HOME = mesh.home;
const { root, space, url } = mesh;
const scenes = ['daemon', 'rail-wait', 'eviction', 'provider-link@Ready'];
const watch = watchProcess({ root, space, what: 'manager', journal, inspect: 0, scenes });
const page = urlOf(await until('the inspector', () => readAddress({ root, space, what: 'manager' })));
/** The latest snapshot of each actor of a machine, by its session. */
const snapshots = new Map<string, AnyMachineSnapshot>();
const common = { root, space, env, journal, inspect, signals: false };

say(`The inspector is at ${page}`);
await absentDaemon();
const daemon = createDaemon({ ...common, server: url });
void daemon.run();
await restart();
await conflict();
await brokerGone(daemon);
say("\nA scene's address opens at its outcome. Step back with ←, and forward with →.");
say(`The same in Stately's inspector, which needs the internet: ${page}stately`);
say('Press Enter to end.');
const input = createInterface({ input: process.stdin });
await Promise.race([once(input, 'line'), once(input, 'close'), once(process, 'SIGINT')]);
input.close();
await watch?.close();

async function absentDaemon(): Promise<void> {
  say(
    `\n1. A manager waits ${WAIT_MS / 1_000} s for a daemon: its retries back off, then speed up toward the deadline`,
  );
  const { ports, close } = await openWorkstation({ root, space, url });
  await waitForRail(ports, { waitMs: WAIT_MS }, { inspect });
  await close();
  const wait = await actorOf('rail-wait', ({ status }) => status === 'done');
  show(wait, ({ value, context }) => `${value} after ${context.attempts} attempts without an answer`);
}

async function restart(): Promise<void> {
  say(`\n2. The daemon is there. The manager starts, and evicts ${HOLDERS} holders of earlier credentials`);
  await fillLedger();
  await using next = await openManager({ ...common, url });
  await next.ready();
  const eviction = await actorOf('eviction', ({ context }) => context.requests > 1);
  show(eviction, ({ value, context }) => `${value}: ${context.verified} holders in ${context.requests} batches`);
}

/** Makes up the rows that hundreds of earlier managers would have left in the ledger of credentials. */
async function fillLedger(): Promise<void> {
  const { ports, close } = await openWorkstation({ root, space, url });
  const family = { endpoint: 'manager', instance: (await managerIdentity(mesh)).instance };
  const ledger = await familyRows(ports, family);
  const rows = ledger.type === 'rows' ? [...ledger.rows.values()] : [];
  const [model] = rows;
  if (model === undefined) throw new Error('the ledger has no row of a manager');
  for (let n = rows.length; n < HOLDERS; n++) {
    const value: LedgerRow = { ...model, credentialId: `U${n}`, holderPrincipal: `local.m${n}`, state: 'revoked' };
    await ports.rows.write({ key: rowKeyOf(family, value.credentialId), value, expect: 0 });
  }
  await close();
}

async function conflict(): Promise<void> {
  say('\n3. A provider finds its name taken, and becomes ready when the other instance has left');
  const db = join(root, 'hosted.db');
  const { key } = await addHostedWorkspace({ db, name: 'review' });
  const server = await serveHosted({ db, port: 0, env, journal });
  const startLink = (instance: string, options: Pick<HostedLinkOptions, 'inspect'> = {}): ProviderLink =>
    startHostedLink({
      ...options,
      base: new URL(server.url),
      tokens: { kind: 'made', workspaceKey: key, store: hostedTokens() },
      node: { nodeId: 'n1', nodeName: 'n1', provider: { name: 'broker', instance }, version: 'review', maxAgents: 1 },
      agents: ['Ann'],
      numbers: readLinkNumbers(env),
      deliveries: { take: (delivery) => delivery.confirm() },
      journal,
    });
  const incumbent = startLink('incumbent');
  await until('the first provider', () => incumbent.health().connected);
  const newcomer = startLink('newcomer', { inspect });
  const link = await actorOf('provider-link', ({ context }) => context.failure?.code === 'provider_instance_conflict');
  incumbent.stop();
  await until('the second provider', () => newcomer.health().proved.at);
  show(link, ({ context }) => `${newcomer.health().state} after ${context.failure.code}`, '@Ready');
  newcomer.stop();
  await server.stop();
}

async function brokerGone({ actor }: DeliveryDaemon): Promise<void> {
  say('\n4. The broker goes away, and the daemon ends');
  await stopOf({ root, space, journal, numbers: readNumbers(env) }, 'broker');
  await until("the daemon's end", () => actor.getSnapshot().status === 'done');
  const life = await actorOf('daemon', ({ status }) => status === 'done');
  show(life, ({ value, context }) => `${value}: ${context.message}`);
}

function inspect(event: InspectionEvent): void {
  watch?.inspect(event);
  if (event.type !== '@xstate.snapshot' || !('machine' in event.snapshot)) return;
  snapshots.set(event.actorRef.sessionId, event.snapshot as AnyMachineSnapshot);
}

/** Waits for such an actor, and returns its session. */
async function actorOf(machine: string, isWanted: (snapshot: AnyMachineSnapshot) => boolean): Promise<string> {
  const [session] = await until(machine, () =>
    [...snapshots].find(([, snapshot]) => snapshot.machine.id === machine && isWanted(snapshot)),
  );
  return session;
}

/** Prints how a scene has ended, and where to look. */
function show(session: string, outcome: (snapshot: AnyMachineSnapshot) => string, opensAt = ''): void {
  const snapshot = snapshots.get(session);
  if (snapshot === undefined) throw new Error(`there is no actor ${session}`);
  const { id } = snapshot.machine;
  say(`   ✓ ${outcome(snapshot)}`);
  say(`   steps      ${page}#${id}/${session}${opensAt}`);
  say(`   chart      diagrams/${pathOf(id)}.md`);
  say(`   source     src/machines/${pathOf(id)}.machine.ts`);
  say(`   path test  test/paths/${pathOf(id)}.test.ts`);
}

async function until<Found>(what: string, find: () => Found | false | null | undefined): Promise<Found> {
  const deadline = Date.now() + PATIENCE_MS;
  while (Date.now() < deadline) {
    const found = find();
    if (found) return found;
    await pause(20);
  }
  throw new Error(`the story waited in vain for ${what}`);
}
