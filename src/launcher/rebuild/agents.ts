/**
 * Rebuilds what the store knows about agents. A valid credential in the workspace says who an agent is and what it may
 * read; a narrowed or retired one is revoked and says nothing. No existing row is overwritten.
 */
import { z } from 'zod';
import type { UserClaims } from '../../domain/auth/claims.ts';
import { readIdentity } from '../../domain/client/agent-identity.ts';
import { isDirectCredential } from '../../domain/client/direct.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import {
  type Gate,
  gateKey,
  headKey,
  headSchema,
  type LedgerRow,
  type LifecycleHead,
  ledgerKey,
  uidKey,
} from '../../domain/manager/auth-rows.ts';
import { type Member, memberKey, mentionName, principalOf } from '../../domain/names.ts';
import { memberConsumer } from '../../domain/wire/layout.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import type { AclGrant } from '../../domain/wire/rows.ts';
import { buckets, chatOfChannel } from '../../domain/wire/subjects.ts';
import { type ClaimsByPath, validAgentFiles } from '../../services/local/keys/agent-files.ts';
import { listKeys, readGuardedRow, writeRow } from '../../services/nats/rows/rows.ts';
import { type MemberRows, must, PRINCIPAL, type Store } from './store.ts';
import { whyUncreated } from './uncreated.ts';

/** The agents that have a valid credential in the workspace. */
export const localAgents = ({ root, keys }: Store): { member: Member; claims: UserClaims }[] =>
  validAgentFiles(root, keys.space).map(({ member, credential }) => ({ member, claims: credential.claims }));

const at = ({ manager, space }: Store, bucket: 'auth' | 'acl') => ({
  connection: manager.connection,
  bucket: buckets(space)[bucket],
});

async function create(store: Store, bucket: 'auth' | 'acl', key: string, value: object): Promise<void> {
  must(await writeRow({ ...at(store, bucket), key, value, expect: 0 }), 'stored', 'conflict');
}

async function readHead(store: Store, key: string): Promise<LifecycleHead | undefined> {
  const row = must(await readGuardedRow({ ...at(store, 'auth'), key }), 'found', 'absent');
  return row.kind === 'found' ? shaped(headSchema, readJson(row.data)) : undefined;
}

export const grantedMembers = async (store: Store): Promise<Member[]> =>
  (await store.acls()).filter(({ acl }) => acl.kind === 'grant').map(({ member }) => member);

/** @returns The agents whose key is unknown. They get no rows, because a retirement would revoke nothing. */
export async function restoreLifecycles(store: Store): Promise<string[]> {
  const agents = localAgents(store);
  for (const { member, claims } of agents) {
    const { owner, actor, uid: lifecycleUid } = member;
    const principal = principalOf(member);
    const gate: Gate = { state: 'open', generation: 1, principal };
    const ledger: LedgerRow = {
      credentialId: claims.sub,
      holderPrincipal: principal,
      lifecycleUid,
      state: 'active',
      exp: null,
      sourceChain: [claims.iss],
    };
    const head: LifecycleHead = {
      owner,
      actor,
      lifecycleUid,
      managerInstance: PRINCIPAL,
      processEpoch: 0,
      state: 'active',
    };
    await create(store, 'auth', uidKey(lifecycleUid), { principal, reservedAt: Date.now() });
    await create(store, 'auth', gateKey(lifecycleUid), gate);
    await create(store, 'auth', ledgerKey(lifecycleUid, claims.sub), ledger);
    await create(store, 'auth', headKey(principal), head);
  }
  const restored = new Set(agents.map(({ member }) => member.uid));
  return (await grantedMembers(store)).filter(({ uid }) => !restored.has(uid)).map(principalOf);
}

/** @returns The agents whose permissions are unknown. */
export async function restoreGrants(store: Store): Promise<string[]> {
  const credentials = new Map(localAgents(store).map(({ member, claims }) => [memberKey(member), claims]));
  const chat = chatOfChannel(store.space, '');
  const unknown: string[] = [];
  for (const headRow of must(await listKeys({ ...at(store, 'auth'), filter: headKey('*.*') }), 'listed').keys) {
    const head = await readHead(store, headRow);
    if (head === undefined) continue;
    const member = { owner: head.owner, actor: head.actor, uid: head.lifecycleUid };
    const key = memberKey(member);
    const claims = credentials.get(key);
    const lines = claims?.nats.sub?.allow;
    if (head.state !== 'active') await create(store, 'acl', key, { retired: true, retiredAt: Date.now(), revision: 1 });
    else if (lines === undefined) unknown.push(principalOf(member));
    else {
      const read = lines.filter((line) => line.startsWith(chat)).map((line) => line.slice(chat.length));
      const grant: AclGrant = {
        name: mentionName(head.actor),
        allowSubscribe: read,
        issuedAllowSubscribe: read,
        ...(claims && isDirectCredential(claims) && { direct: true }),
        revision: 1,
        updatedAt: Date.now(),
      };
      await create(store, 'acl', key, grant);
    }
  }
  return unknown;
}

/** Those of the members that are active and have no consumer on DLV. */
export async function withoutConsumer(store: Store, members: readonly Member[]): Promise<Member[]> {
  const consumers = await Promise.all(
    members.map(async (member) => must(await store.copies.consumerInfo({ member }), 'read', 'absent')),
  );
  const found: Member[] = [];
  for (const member of members.filter((_, nth) => consumers[nth]?.kind === 'absent')) {
    const head = await readHead(store, headKey(principalOf(member)));
    if (head?.state === 'active' && head.lifecycleUid === member.uid) found.push(member);
  }
  return found;
}

/** The agents that are known to have got their credential. Any other may be one whose `add` has not finished. */
export async function completeAgents(store: Store, rows?: MemberRows, fileClaims?: ClaimsByPath): Promise<Member[]> {
  const { memberships, marks } = rows ?? (await store.memberRows());
  const withRows = [...memberships, ...marks];
  const uids = new Set(withRows.map(({ member }) => member.uid));
  const hasNoRow = (claims: UserClaims): boolean => !uids.has(readIdentity(claims)?.member.uid ?? '');
  const known = [...validAgentFiles(store.root, store.keys.space, hasNoRow, fileClaims), ...withRows];
  return [...new Map(known.map(({ member }) => [member.uid, member])).values()];
}

/** DLV keeps a copy until it is confirmed, so a new consumer delivers exactly what the old one had left. */
export async function restoreConsumers(store: Store, members: readonly Member[]): Promise<void> {
  for (const member of await withoutConsumer(store, members)) {
    const { stream, config } = memberConsumer(store.space, member);
    const subject = `CONSUMER.CREATE.${stream}.${config.durable_name}.${config.filter_subject}`;
    const created = await store.manager.api(subject, { stream_name: stream, config }, z.object({}));
    if (created.kind === 'reply') continue;
    const reason = whyUncreated(store, `consumer ${config.durable_name} on ${stream}`, created);
    throw new Plane3Error('up.store-unread', { reason });
  }
}
