/**
 * Checks that the current agents get in, and only they: the servers have every revocation and accept the files of the
 * workspace, and the ledger has every connection.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { NatsConnection } from '@nats-io/nats-core';
import type { UserClaims } from '../../domain/auth/claims.ts';
import { listFor, merge } from '../../domain/auth/revocations.ts';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { headKey, headSchema } from '../../domain/manager/auth-rows.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { buckets } from '../../domain/wire/subjects.ts';
import { interruptedAdds } from '../../services/keys/interrupted-adds.ts';
import { type Keyring, type KeyringOptions, keyring } from '../../services/keys/keyring.ts';
import { type Ledger, unknownAmong } from '../../services/keys/unknown-credentials.ts';
import { ACCOUNT_JWT_LIMIT, roomIn } from '../../services/local/keys/account-jwt.ts';
import { agentFiles, type ClaimsByPath } from '../../services/local/keys/agent-files.ts';
import { admits, signedBy } from '../../services/local/keys/space-keys.ts';
import { interruptedRotations, RotationNote, resigning } from '../../services/local/keys/unfinished.ts';
import { describeFailure } from '../../services/nats/connection/driver-errors.ts';
import { livingHeads, retiringAmong } from '../../services/nats/rows/heads.ts';
import { readGuardedRow } from '../../services/nats/rows/rows.ts';
import type { CheckName } from './checks.ts';
import { connectionsFact } from './connections-fact.ts';
import { type Fact, fact } from './fact.ts';

type Scanning = ReturnType<Keyring['connected']>;

/** Beyond this share of the limit, it is time to make room. */
const WARN_SHARE = 0.8;
/** After this time, the second step of `agent resign` counts as forgotten. */
const ROLLOUT_MS = 24 * 3_600_000;
/** A retirement that somebody works on ends within this time. */
const RETIREMENT_MS = 3_000;

/**
 * @param asked.connection With the permissions of a manager.
 * @param fileClaims A read of the agents' files that other checks share.
 */
export function keyFacts(
  asked: (KeyringOptions & { connection: NatsConnection }) | undefined,
  fileClaims?: () => ClaimsByPath,
): Promise<Fact[]> {
  const verdicts = new Map<string, Promise<boolean>>();
  let scanning: Scanning | undefined;
  // The ledger is read while the scan waits for further servers. A failed read is reported by the call after the scan.
  const scan = (ring: Keyring, ledger: Ledger): Scanning =>
    (scanning ??= ring.connected((seen) => void unknownAmong(ledger, seen, verdicts).catch(() => {})));
  const checks = {
    'revocations.room': roomFact,
    'revocations.sent': sentFact,
    'agents.known': (name: CheckName, ring: Keyring, ledger: Ledger) =>
      knownFact(name, scan(ring, ledger), ledger, verdicts),
    'agents.connections': (name: CheckName, ring: Keyring, ledger: Ledger) =>
      connectionsFact(name, ring, scan(ring, ledger)),
    'agents.added': addedFact,
    'agents.rotated': rotatedFact,
    'agents.retired': retiredFact,
    'agents.accepted': (name: CheckName, ring: Keyring, ledger: Ledger) => acceptedFact(name, ring, ledger, fileClaims),
    'agents.resigned': resignedFact,
  };
  return Promise.all(
    (Object.keys(checks) as (keyof typeof checks)[]).map(async (name) => {
      if (asked === undefined) return fact(name, null, null, 'unknown: the broker does not answer');
      const ledger = { space: asked.space, connection: () => asked.connection };
      return checks[name](name, keyring(asked), ledger).catch((error: unknown) =>
        fact(name, null, null, `unknown: ${messageOf(error)}`),
      );
    }),
  );
}

async function roomFact(name: CheckName, ring: Keyring): Promise<Fact> {
  const { space: keys } = await ring.keys();
  const [revocations, used] = [Object.keys(keys.revoked).length, 1 - roomIn(keys) / ACCOUNT_JWT_LIMIT];
  const value = { revocations, signingKeys: keys.signingKeys.length, percent: Math.floor(used * 100) };
  return fact(name, used < WARN_SHARE, value, `${revocations} kept, ${value.percent} % of what the broker takes`);
}

/** How many revocations and dropped keys of the workspace a server lacks; undefined if none says what it has. */
export async function missingRevocations(ring: Keyring): Promise<number | undefined> {
  const { space: keys } = await ring.keys();
  const held = (await ring.held()).filter(({ account }) => account === keys.account.publicKey);
  if (held.length === 0) return undefined;
  return Math.max(
    ...held.map(({ revocations: theirs }) => {
      // Those with an end may have been forgotten there first.
      const users = listFor('agents', merge(keys, theirs)).filter(
        ([user, { at, end }]) => end === undefined && at > (theirs.revoked[user] ?? 0),
      );
      return users.length + keys.droppedKeys.filter((number) => !theirs.droppedKeys.includes(number)).length;
    }),
  );
}

async function sentFact(name: CheckName, ring: Keyring): Promise<Fact> {
  const missing = await missingRevocations(ring);
  if (missing === undefined) return fact(name, null, null, 'unknown: the broker does not say which it has');
  const words = missing === 0 ? 'the broker has them all' : `the broker lacks ${missing}: revoked agents can get in`;
  return fact(name, missing === 0, { missing }, words);
}

async function knownFact(
  name: CheckName,
  scanning: Scanning,
  ledger: Ledger,
  verdicts: Map<string, Promise<boolean>>,
): Promise<Fact> {
  const scan = await scanning;
  const unknown = await unknownAmong(ledger, scan.connections, verdicts);
  const strays = [...new Set(unknown.map((claims) => claims.name))].sort();
  if (strays.length > 0) {
    return fact(name, false, { strays }, `connected with a credential that the ledger lacks: ${strays.join(', ')}`);
  }
  if (scan.kind === 'incomplete') return fact(name, null, null, `unknown: ${scan.why}`);
  return fact(name, true, { strays }, 'the ledger has every agent that is connected');
}

async function addedFact(name: CheckName, { root }: Keyring, ledger: Ledger): Promise<Fact> {
  const interrupted = (await interruptedAdds(root, ledger)).map(({ principal }) => principal).sort();
  const words = interrupted.length > 0 ? `interrupted: ${interrupted.join(', ')}` : 'no add is unfinished';
  return fact(name, interrupted.length === 0, { interrupted }, words);
}

async function rotatedFact(name: CheckName, { root }: Keyring, { space }: Ledger): Promise<Fact> {
  const interrupted = interruptedRotations({ root, space });
  const words = interrupted.length > 0 ? `interrupted: ${interrupted.join(', ')}` : 'no rotation is unfinished';
  return fact(name, interrupted.length === 0, { interrupted }, words);
}

async function retiredFact(name: CheckName, _: Keyring, { space, connection }: Ledger): Promise<Fact> {
  const look = async (): Promise<ReturnType<typeof retiringAmong>> => {
    const listed = await livingHeads({ connection: connection(), space });
    if (listed.kind === 'failed') throw new Error(describeFailure(listed.failure));
    return retiringAmong(listed.heads);
  };
  const begun = new Set((await look()).map(({ uid }) => uid));
  const later = begun.size === 0 ? [] : await pause(RETIREMENT_MS).then(look);
  const retiring = later
    .filter(({ uid }) => begun.has(uid))
    .map(({ principal }) => principal)
    .sort();
  if (retiring.length === 0) return fact(name, true, { retiring }, 'no retirement is unfinished');
  return fact(name, false, { retiring }, `half retired, and may still get in: ${retiring.join(', ')}`);
}

/** The files of retired agents, which an older copy of the workspace still has, are rightly refused. */
async function acceptedFact(
  name: CheckName,
  ring: Keyring,
  { space, connection }: Ledger,
  fileClaims?: () => ClaimsByPath,
): Promise<Fact> {
  const workspace = { root: ring.root, space };
  const { space: keys } = await ring.keys();
  const held = (await ring.held()).filter(({ account }) => account === keys.account.publicKey);
  if (held.length === 0) return fact(name, null, null, 'unknown: the broker does not say whom it accepts');
  // The JWTs of earlier versions do not number their only signing key.
  const servers = held.map(({ revocations: theirs }) => ({
    ...{ ...keys, ...theirs },
    signingKeys: theirs.signingKeys.length > 0 ? theirs.signingKeys : [0],
  }));
  const refused: string[] = [];
  const isRefused = (claims: UserClaims): boolean => !servers.every((each) => admits(each, claims));
  for (const { principal } of agentFiles(workspace, isRefused, fileClaims?.())) {
    if (new RotationNote(workspace, principal).isRunning) continue;
    const head = await readGuardedRow({
      connection: connection(),
      bucket: buckets(space).auth,
      key: headKey(principal),
    });
    if (head.kind === 'failed') return fact(name, null, null, `unknown: ${describeFailure(head.failure)}`);
    if (head.kind === 'found' && shaped(headSchema, readJson(head.data))?.state === 'active') refused.push(principal);
  }
  if (refused.length === 0) return fact(name, true, { refused }, 'the servers accept the files of this workspace');
  return fact(name, false, { refused }, `shut out: the servers refuse this workspace's file of ${refused.join(', ')}`);
}

async function resignedFact(name: CheckName, ring: Keyring): Promise<Fact> {
  const { space: keys } = await ring.keys();
  const dropped = resigning(ring.root, keys) && (await ring.held()).map(({ revocations }) => revocations);
  const begun = dropped && resigning(ring.root, { ...keys, ...dropped.reduce(merge, keys) });
  if (begun === undefined) return fact(name, true, null, 'no replaced signing key is left');
  const connected = signedBy(keys, begun.keys, (await ring.connected()).connections);
  const words = [
    `replaced signing keys are accepted since ${begun.since}`,
    ...(connected.length > 0 ? [`; connected with one: ${connected.join(', ')}`] : []),
    '\n! once every agent runs with its new file, run "cotal agent resign --drop-old"',
  ];
  const isRecent = Date.now() - Date.parse(begun.since) < ROLLOUT_MS;
  return fact(name, isRecent, { since: begun.since, connected }, words.join(''));
}
