/**
 * The checks behind `cotal status` and `cotal doctor`. Nothing is cached, and every fact has its time. `ok` is null for
 * whatever could not be checked, so nothing passes without an answer.
 */

import type { NatsConnection } from '@nats-io/nats-core';
import { STANDING, standingProfiles, whyStale } from '../../domain/auth/credential-plan.ts';
import { COMMAND_LIFE_S, type Profile } from '../../domain/auth/profiles.ts';
import { describeError } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { isAtLeast, NATS_SERVER_NEED } from '../../domain/launcher/versions.ts';
import { MANAGER_TTL_MS } from '../../domain/wire/layout.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { managerSubject, railSubject, streams } from '../../domain/wire/subjects.ts';
import type { Credential } from '../../services/credential.ts';
import { compareClocks } from '../../services/keys/wrong-clock.ts';
import { portsOf } from '../../services/local/broker/broker.ts';
import { brokerUrl, readSettings, trustOf } from '../../services/local/broker/saved-settings.ts';
import { claimsOnce } from '../../services/local/keys/agent-files.ts';
import { accountsOf, type MeshKeys, meshKeys } from '../../services/local/keys/auth-store.ts';
import { credsPath, mint } from '../../services/local/keys/mint.ts';
import { lockState } from '../../services/local/processes/kernel-lock.ts';
import { storeLockPath } from '../../services/local/processes/mesh-locks.ts';
import {
  hasLostHost,
  hasProcess,
  isStopped,
  knownProcesses,
  readProcess,
  unrecordedProcesses,
} from '../../services/local/processes/process-record.ts';
import { inspectProcess } from '../../services/local/processes/processes.ts';
import { connectOnce } from '../../services/nats/connection/connect.ts';
import { describeFailure, parseDriverError, whyOf } from '../../services/nats/connection/driver-errors.ts';
import { addressesAfter } from '../../services/nats/connection/lone-node.ts';
import { requestOnRail } from '../../services/nats/rails/rail-client.ts';
import { probeLease, probePlane } from '../../services/nats/rails/serving-probe.ts';
import { owedQuery, owedSchema } from '../../services/nats/streams/entries.ts';
import { isLeaderless } from '../../services/nats/streams/leaderless.ts';
import { brokerOfRoot } from '../broker-of-root.ts';
import { findCredential } from '../credentials.ts';
import { lossFacts } from '../rebuild/losses.ts';
import { accountsFact } from '../two-accounts.ts';
import type { CheckName } from './checks.ts';
import { clockFacts } from './clock-fact.ts';
import { clusterFacts } from './cluster-facts.ts';
import { embeddedFact } from './embedded-fact.ts';
import { certificateFacts, credentialFact, LEAST_LEFT } from './expiry-facts.ts';
import { type Fact, type FactOptions, fact, type Opened } from './fact.ts';
import { keyFacts } from './key-facts.ts';
import { leaseFact } from './lease-fact.ts';
import { linkFacts } from './link-fact.ts';
import { commandsOf, startAlone, upPidOf } from './mesh-commands.ts';
import { OUTCOMES_FACT, outcomesFact, withHolders } from './outcomes-fact.ts';
import { askOwnStore, withOwnStore } from './own-store.ts';
import { parkedFact } from './parked-fact.ts';
import { patternsFacts } from './patterns-fact.ts';
import { pendingFact, withoutConfirmed } from './pending-fact.ts';
import { recordFact } from './record-fact.ts';
import { roomFacts } from './room-fact.ts';
import { standbyFacts } from './standby-facts.ts';
import { layoutFact, shortfallFacts, TROUBLE_FACTS, writesFact } from './store-facts.ts';
import { timersFacts } from './timers-fact.ts';
import { underWayFact } from './under-way.ts';

const PRINCIPAL = 'local.doctor';
const ASK_MS = 2_000;

type Role = 'manager' | 'operator' | 'provisioner' | 'scheduler' | 'health';

export async function factsOf(options: FactOptions): Promise<Fact[]> {
  // A start may end or begin during the checks.
  const before = underWayFact(options);
  const facts = await checkAll(options);
  const underWay = underWayFact(options) ?? before;
  return underWay ? [underWay, ...facts] : facts;
}

async function checkAll(options: FactOptions): Promise<Fact[]> {
  const { root, space, way } = options;
  const settings = readSettings(root);
  if (settings && way.kind === 'standby') return standbyFacts(options, settings, (each) => owedFact(each, space));
  const host = way.kind === 'elsewhere' ? way.host : undefined;
  const running = host === undefined ? brokerOfRoot(root) : undefined;
  const recorded = recordFact({ root, space, isUp: running !== undefined });
  // The processes of another container cannot be seen. Its broker and the leases say whether they serve.
  const ofProcess = (what: 'delivery' | 'manager'): Fact[] => (host === undefined ? processFacts(options, what) : []);
  const facts: Fact[] = [
    ...(settings?.servers ? await clusterFacts({ root, space, settings }) : [brokerFact(root, running?.pid, host)]),
    settings === undefined
      ? fact('broker.durability', null, null, 'unknown: this mesh was never started')
      : fact('broker.durability', true, settings.durability, settings.durability),
    recorded.fact,
  ];
  const url = running === undefined ? undefined : portsOf(root, running.pid);
  const isNamed = settings?.servers || host !== undefined || (url && settings?.certificate);
  const address = settings && isNamed ? brokerUrl(settings) : (url ?? recorded.address);
  const tls = trustOf(root, settings);
  const keys =
    settings?.mode === 'auth' ? await meshKeys({ root, space, create: false }).catch(() => undefined) : undefined;
  const reach = { url: address ?? '', timeoutMs: ASK_MS, ...(tls && { tls }) };
  const ofClocks = address && keys ? clockFacts(compareClocks(root, reach)) : [];
  const opened = address === undefined ? 'its address is unknown' : await open({ address, tls, keys, space });
  if (typeof opened === 'string') {
    facts.push(fact('broker.answers', false, null, `no answer: ${opened}`));
  } else {
    const { version = '' } = opened.connection.info ?? {};
    const warning = isAtLeast(version, NATS_SERVER_NEED)
      ? ''
      : `\n! plane3 needs nats-server ${NATS_SERVER_NEED} or later`;
    facts.push(fact('broker.answers', true, { url: address, version }, `answers at ${address} (${version})${warning}`));
  }
  try {
    if (settings?.mode === 'open') {
      facts.push(fact('mode', true, 'open', 'open mesh: live messages only, no delivery daemon'));
      return facts;
    }
    facts.push(...(await ofClocks), ...ofProcess('delivery'));
    const canAsk = typeof opened !== 'string' && opened.publicKey !== undefined;
    const further = canAsk ? { ...reach, url: addressesAfter(opened.connection, reach.url) } : reach;
    const dial = (credential: Credential) => connectOnce({ ...further, name: 'doctor', credential });
    const fileClaims = claimsOnce(options);
    const access = canAsk && keys ? { root, keys, dial, timeoutMs: ASK_MS } : undefined;
    // These checks grow with the number of agents, so they run beside the others.
    const ofLosses = lossFacts(options, access, fileClaims);
    const ofPatterns = canAsk && access ? patternsFacts(access, opened.connection.info, settings?.servers) : [];
    const ofKeys = keyFacts(
      canAsk ? { root, space, dial: further, connection: opened.connection } : undefined,
      fileClaims,
    );
    const scheduler = () => open({ address: further.url, tls, keys, space, profile: 'scheduler' });
    const ofTimers = canAsk ? timersFacts(space, scheduler, ASK_MS) : [];
    const asking = canAsk && { ...opened, space, principal: PRINCIPAL, timeoutMs: ASK_MS };
    const ofOwnStore = asking && askOwnStore(asking);
    const hasManager = isManaged(options, settings);
    const ofRoom = async (): Promise<Fact[]> => {
      const room = await roomFacts(options, hasManager, access);
      return asking ? Promise.all(room.map((each) => withHolders(each, asking))) : room;
    };
    if (hasManager) {
      const operator = () => open({ address: further.url, tls, keys, space, profile: 'operator' });
      facts.push(...ofProcess('manager').slice(0, 1));
      facts.push(...(canAsk ? await managerFacts(options, opened, operator) : unknownFacts(MANAGER_FACTS)));
    }
    facts.push(...(canAsk ? await planeFacts(options, opened) : unknownFacts(PLANE_FACTS)));
    facts.push(
      await writesFact({
        options,
        account: keys && accountsOf(keys.space).plane,
        health: () => open({ address: further.url, tls, keys, space, profile: 'health' }),
      }),
      ...(await ofRoom()),
      await layoutFact({
        options,
        settings,
        provisioner: () => open({ address: further.url, tls, keys, space, profile: 'provisioner' }),
      }),
    );
    facts.push(...(await ofLosses), ...(await ofTimers), ...(await ofPatterns));
    facts.push(accountsFact(keys), ...(await ofKeys), ...credentialFacts(options, keys), ...linkFacts(options));
    if (settings && keys && address) {
      const observer = {
        profile: { profile: 'observer', accounts: accountsOf(keys.space) },
        name: PRINCIPAL,
        lifeS: COMMAND_LIFE_S,
      } as const;
      facts.push(...(await certificateFacts(root, settings, async () => dial(await mint(keys, observer)))));
    }
    const ownStore = await ofOwnStore;
    return ownStore ? withOwnStore(facts, ownStore) : facts;
  } finally {
    if (typeof opened !== 'string') await opened.connection.close();
  }
}

function brokerFact(root: string, pid: number | undefined, host: string | undefined): Fact {
  const name = 'broker.process';
  if (host !== undefined) return fact(name, true, { pid: null, host }, `runs in another container (host ${host})`);
  if (pid === undefined) return fact(name, false, null, 'nats-server is not running');
  const lock = lockState(storeLockPath(root));
  const unlocked =
    lock.kind === 'unavailable' ? `\nthe store is not locked (${lock.reason}); start no second container on it` : '';
  return fact(name, true, { pid }, `nats-server is running (pid ${pid})${unlocked}`);
}

async function open(of: {
  address: string;
  tls: { caFile?: string } | undefined;
  keys: MeshKeys | undefined;
  space: string;
  profile?: Role;
}): Promise<Opened | string> {
  const { address, tls, keys, space, profile = 'manager' } = of;
  // The driver would dial its default address.
  if (address === '') return 'the address of the broker is unknown';
  try {
    const credential =
      keys === undefined
        ? undefined
        : await mint(keys, { profile: profileOf(profile, space), name: PRINCIPAL, lifeS: COMMAND_LIFE_S });
    const connection = await connectOnce({
      url: address,
      name: 'doctor',
      timeoutMs: ASK_MS,
      ...(credential === undefined ? {} : { credential }),
      ...(tls === undefined ? {} : { tls }),
    });
    return { connection, publicKey: credential?.publicKey };
  } catch (error) {
    return whyOf(error);
  }
}

const profileOf = (profile: Role, space: string): Profile => {
  if (profile === 'health') return { profile };
  return profile === 'provisioner' || profile === 'scheduler'
    ? { profile, space }
    : { profile, space, principal: PRINCIPAL };
};

/**
 * Whether to check the manager. A mesh can run without one (`--no-manager`), so only if one was started here or left a
 * record.
 */
function isManaged({ root, space }: FactOptions, settings: MeshSettings | undefined): boolean {
  if (settings?.managers?.[space] === true) return true;
  const name = { root, what: 'manager', space } as const;
  return readProcess(name).kind !== 'none' || hasProcess(name) || hasLostHost(name);
}

function processFacts({ root, space, way, isRepaired }: FactOptions, what: 'delivery' | 'manager'): Fact[] {
  const name = { root, what, space };
  const { record, starting: known } = knownProcesses(name);
  const starting = known.map(({ pid }) => pid);
  const up = upPidOf(way);
  const [unrecorded] = record.kind === 'running' ? [] : unrecordedProcesses(name);
  if (unrecorded !== undefined) {
    return [
      fact(
        `${what}.process`,
        false,
        { record: record.kind, starting },
        `running (pid ${unrecorded.pid}), but its record is lost`,
      ),
    ];
  }
  const waiting = record.kind === 'running' ? undefined : starting.find(standsBy);
  const upFacts = up === undefined ? [] : [fact('up.process', true, { pid: up }, `"cotal up" is running (pid ${up})`)];
  const embedded = embeddedFact(name, record);
  if (embedded !== undefined) return [embedded, ...upFacts];
  if (what === 'delivery' && waiting !== undefined) {
    return [
      fact('delivery.process', true, { pid: waiting, standby: true }, `standing by (pid ${waiting})`),
      ...upFacts,
    ];
  }
  const words =
    record.kind === 'running'
      ? `running (pid ${record.pid})`
      : record.kind === 'stale'
        ? `not running; its record is stale: ${record.reason}`
        : isStopped(name)
          ? `was stopped; ${up === undefined ? commandsOf(way).start : startAlone(what, isRepaired)} starts it`
          : 'not running';
  return [
    fact(
      `${what}.process`,
      record.kind === 'running',
      record.kind === 'running'
        ? { pid: record.pid }
        : { record: record.kind, starting, ...(record.kind === 'stale' ? { reason: record.reason } : {}) },
      starting.length === 0 ? words : `${words}; starting: ${starting.join(', ')}`,
    ),
    ...upFacts,
  ];
}

function standsBy(pid: number): boolean {
  const seen = inspectProcess(pid);
  return seen.kind === 'alive' && seen.argv?.includes('--standby') === true;
}

/** Facts that need an answer from the broker. */
const PLANE_FACTS = [
  'delivery.lease',
  'delivery.responder',
  'delivery.rail',
  'delivery.owed',
  'delivery.parked',
  ...TROUBLE_FACTS,
  OUTCOMES_FACT,
] as const;
const MANAGER_FACTS = ['manager.lease', 'manager.rail'] as const;
const unknownFacts = (names: readonly CheckName[]): Fact[] =>
  names.map((name) => fact(name, null, null, 'unknown: the broker does not answer'));

async function planeFacts(options: FactOptions, { connection, publicKey = '' }: Opened): Promise<Fact[]> {
  const { space, numbers } = options;
  const ofOutcomes = outcomesFact({ connection, publicKey, space, principal: PRINCIPAL, timeoutMs: ASK_MS });
  const plane = await probePlane({ connection, publicKey, space, principal: PRINCIPAL, timeoutMs: ASK_MS });
  return [
    leaseFact('delivery.lease', plane.lease, numbers.leaseTtlMs),
    plane.responder === undefined
      ? fact('delivery.responder', plane.lease.kind === 'unknown' ? null : false, null, 'no answer')
      : fact(
          'delivery.responder',
          plane.responder === 'bound',
          plane.responder,
          plane.why === undefined ? plane.responder : `${plane.responder}: ${plane.why}`,
        ),
    await railFact(connection, {
      name: 'delivery.rail',
      rail: 'ctl.delivery-admin',
      subject: railSubject(space, 'delivery-admin', PRINCIPAL),
      // The daemon answers this from memory, however large the fleet is.
      op: 'readersOf',
      args: { principals: [] },
    }),
    ...(await backlogFacts({ connection, publicKey, space })),
    await ofOutcomes,
  ];
}

async function backlogFacts(of: { connection: NatsConnection; publicKey: string; space: string }): Promise<Fact[]> {
  const stored = await owedFact(of.connection, of.space);
  const parked = await parkedFact(of.connection, of.space, ASK_MS);
  const ofMembers = await shortfallFacts({ ...of, principal: PRINCIPAL, timeoutMs: ASK_MS });
  return [withoutConfirmed(stored, ofMembers.find(({ members }) => members)?.members), parked.fact, ...ofMembers];
}

/** A running process is not enough: the manager may still be starting, have lost its lease, or not answer its rail. */
async function managerFacts(
  { space }: FactOptions,
  { connection, publicKey = '' }: Opened,
  operator: () => Promise<Opened | string>,
): Promise<Fact[]> {
  const lease = await probeLease({ connection, publicKey, space, timeoutMs: ASK_MS, whose: 'manager' });
  const opened = await operator();
  if (typeof opened === 'string') {
    return [leaseFact('manager.lease', lease, MANAGER_TTL_MS), fact('manager.rail', null, null, `unknown: ${opened}`)];
  }
  try {
    const subject = managerSubject(space, PRINCIPAL);
    return [
      leaseFact('manager.lease', lease, MANAGER_TTL_MS),
      await railFact(opened.connection, { name: 'manager.rail', rail: 'ctl.manager', subject, op: 'status', args: {} }),
    ];
  } finally {
    await opened.connection.close();
  }
}

/** Any reply proves that the rail is served, even a refusal. */
async function railFact(
  connection: NatsConnection,
  { name, rail, ...request }: { name: CheckName; rail: string; subject: string; op: string; args: object },
): Promise<Fact> {
  try {
    await requestOnRail({ connection, ...request, principal: PRINCIPAL, timeoutMs: ASK_MS });
    return fact(name, true, rail, `${rail} answers`);
  } catch (error) {
    return fact(name, false, null, `no answer on ${rail}: ${describeFailure({ kind: parseDriverError(error).kind })}`);
  }
}

async function owedFact(connection: NatsConnection, space: string): Promise<Fact> {
  try {
    const reply = await connection.request(
      `$JS.API.STREAM.INFO.${streams(space).inbox}`,
      JSON.stringify(owedQuery(space)),
      { timeout: ASK_MS },
    );
    const json = readJson(reply.data);
    if (isLeaderless(json)) return fact('delivery.owed', null, null, 'unknown: the store has no leader');
    const info = shaped(owedSchema, json);
    if (info === undefined) return fact('delivery.owed', null, null, 'unknown: the reply of the store is invalid');
    const { total: apart } = await parkedFact(connection, space, ASK_MS);
    const messages = Math.max(0, info.messages - apart);
    // The oldest message of the store may be a parked post, one that is kept for a child job, or a link's witness.
    const hasOthers = apart > 0 || info.hasWitnesses;
    const oldestAgeMs = messages === 0 || hasOthers ? null : Math.max(0, info.ts - Date.parse(info.first_ts));
    return pendingFact(messages, oldestAgeMs);
  } catch (error) {
    return fact('delivery.owed', null, null, `unknown: ${describeError(error).message}`);
  }
}

function credentialFacts({ root, space }: FactOptions, keys: MeshKeys | undefined): Fact[] {
  if (keys === undefined)
    return STANDING.map((name) => fact(`credential.${name}`, null, null, 'unknown: this workspace has no keys'));
  const accounts = accountsOf(keys.space);
  const profiles = standingProfiles({ space, accounts });
  const asked = { accounts, system: keys.operator.system.publicKey, nowMs: Date.now(), least: LEAST_LEFT };
  return STANDING.map((name) => {
    const { found } = findCredential(credsPath(root, space, name));
    return credentialFact(
      name,
      found.kind === 'found' ? found.claims : undefined,
      whyStale(found, profiles[name], asked),
    );
  });
}
