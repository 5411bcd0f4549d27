/** Checks that only current agents get in: the servers have every revocation, and the ledger has every connection. */
import type { NatsConnection } from '@nats-io/nats-core';
import { listFor, merge } from '../../domain/auth/revocations.ts';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { type Keyring, type KeyringOptions, keyring } from '../../services/keys/keyring.ts';
import { type Ledger, straysAmong } from '../../services/keys/strays.ts';
import { ACCOUNT_JWT_LIMIT, roomIn } from '../../services/local/account-jwt.ts';
import { type Fact, fact } from './fact.ts';

/** Beyond this share of the limit, it is time to make room. */
const WARN_SHARE = 0.8;

/** @param asked.connection With the permissions of a manager. */
export function keyFacts(asked: (KeyringOptions & { connection: NatsConnection }) | undefined): Promise<Fact[]> {
  const checks = { 'revocations.room': roomFact, 'revocations.sent': sentFact, 'agents.known': knownFact };
  return Promise.all(
    Object.entries(checks).map(async ([name, check]) => {
      if (asked === undefined) return fact(name, null, null, 'unknown: the broker does not answer');
      const ledger = { space: asked.space, connection: () => asked.connection };
      return check(name, keyring(asked), ledger).catch((error: unknown) =>
        fact(name, null, null, `unknown: ${messageOf(error)}`),
      );
    }),
  );
}

async function roomFact(name: string, ring: Keyring): Promise<Fact> {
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

async function sentFact(name: string, ring: Keyring): Promise<Fact> {
  const missing = await missingRevocations(ring);
  if (missing === undefined) return fact(name, null, null, 'unknown: the broker does not say which it has');
  const words = missing === 0 ? 'the broker has them all' : `the broker lacks ${missing}: revoked agents can get in`;
  return fact(name, missing === 0, { missing }, words);
}

async function knownFact(name: string, ring: Keyring, ledger: Ledger): Promise<Fact> {
  const scan = await ring.connected();
  const strays = [...new Set((await straysAmong(ledger, scan.connections)).map((claims) => claims.name))].sort();
  if (strays.length > 0) {
    return fact(name, false, { strays }, `connected with a credential that the ledger lacks: ${strays.join(', ')}`);
  }
  if (scan.kind === 'incomplete') return fact(name, null, null, `unknown: ${scan.why}`);
  return fact(name, true, { strays }, 'the ledger has every agent that is connected');
}
