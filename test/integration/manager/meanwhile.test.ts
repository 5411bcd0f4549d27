/** A retirement that begins, or ends, while something else is done for the same agent. */

import { existsSync } from 'node:fs';
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it } from 'vitest';
import type { z } from 'zod';
import { readIdentity } from '../../../src/domain/client/agent-identity.ts';
import { headKey, ledgerKey } from '../../../src/domain/manager/auth-rows.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { memberRowSchema } from '../../../src/domain/wire/rows.ts';
import { buckets, deliveryConsumer, keySubject, memberRowKey, streams } from '../../../src/domain/wire/subjects.ts';
import { ManagerRows, type ReadAs } from '../../../src/manager/auth-rows.ts';
import { familyRows } from '../../../src/manager/bind-family.ts';
import { retire } from '../../../src/manager/embed.ts';
import { grantAgent } from '../../../src/manager/grant.ts';
import { addAgent } from '../../../src/manager/lifecycle.ts';
import { managerHandlers } from '../../../src/manager/manager-work.ts';
import type { Credential } from '../../../src/services/credential.ts';
import { agentCredsPath, openCreds } from '../../../src/services/local/keys/mint.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { type Asked, fakeDaemon, provesAll, type Stand, standOf } from '../../support/manager/stand.ts';

const suite = deliverySuite();
const patient = { numbers: { railWaitMs: 60_000 } };

/** Rows with a turn of the test's own before what is read or listed, and after what is written. */
class HookedRows extends ManagerRows {
  readonly #turn: (what: string, value?: object) => Promise<void>;

  constructor(stand: Stand, turn: (what: string, value?: object) => Promise<void>) {
    super({ space: suite.mesh.space, connection: () => stand.connection });
    this.#turn = turn;
  }

  override async read<T>(of: {
    bucket?: 'auth';
    key: string;
    schema: z.ZodType<T>;
    signal?: AbortSignal;
  }): Promise<ReadAs<T>> {
    await this.#turn(`read ${of.key}`);
    return super.read(of);
  }
  override async keys(of: Parameters<ManagerRows['keys']>[0]): ReturnType<ManagerRows['keys']> {
    await this.#turn(`keys of ${of.bucket}`);
    return super.keys(of);
  }
  override async write(of: Parameters<ManagerRows['write']>[0]): ReturnType<ManagerRows['write']> {
    const written = await super.write(of);
    await this.#turn(`write ${of.key}`, of.value);
    return written;
  }
}

function door(): { opened: Promise<void>; open(): void } {
  let open = () => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open: () => open() };
}

it.each([
  ['has just revoked its key', 'revoked'],
  ['is closing its connections', 'marked'],
] as const)(
  'changing an agent’s permissions issues no new credential while the agent’s retirement %s',
  async (_, at) => {
    await suite.running.stop();
    const [reached, released] = [door(), door()];
    const daemon = await fakeDaemon(suite.mesh, async (asked: Asked) => {
      if (asked.op === 'evictPrincipals') {
        reached.open();
        await released.opened;
      }
      return provesAll(asked);
    });
    const stand = await standOf(suite.mesh, patient);
    const { member, credential } = await suite.mesh.addAgent({ name: 'bob', read: ['team.>'], post: ['team.>'] });
    const ledger = ledgerKey(member.uid, credential.publicKey);
    const retiringPorts: typeof stand.ports = {
      ...stand.ports,
      revoke: async (of) => {
        const pushed = await stand.ports.revoke(of);
        if (at === 'revoked') {
          reached.open();
          await released.opened;
        }
        return pushed;
      },
    };
    let retiring: ReturnType<typeof retire> | undefined;
    const rows = new HookedRows(stand, async (what) => {
      if (what !== `read ${ledger}` || retiring !== undefined) return;
      retiring = retire(retiringPorts, { principal: 'local.bob' });
      await Promise.race([reached.opened, retiring]);
    });
    const handed: Credential[] = [];
    const granting = grantAgent({
      ports: { ...stand.ports, rows },
      keys: { operator: suite.mesh.operator, space: suite.mesh.keys },
      principal: 'local.bob',
      read: ['team.>', 'ops'],
      current: credential,
      hand: (fresh) => handed.push(fresh),
    });
    const step = at === 'revoked' ? 'reading the gate again' : 'reading the ledger row';
    await expect(granting).rejects.toThrow(`agent local.bob: ${step} failed`);
    expect(handed).toEqual([]);
    released.open();
    expect(await retiring).toMatchObject({ end: 'retired', uid: member.uid });
    expect(await stand.row(ledger)).toMatchObject({ state: 'revoked' });
    await daemon.stop();
    await stand.ports.close();
  },
);

/**
 * Adds bob while he is retired. The retirement begins before his ledger row is written, looks at the ledger, and waits there.
 * @param asking Is told of each request of the addition before it is sent; `goOn` lets the retirement come to its end.
 */
async function addRetired(
  stand: Stand,
  asking: (subject: string, goOn: () => Promise<void>) => Promise<void> = async () => {},
): Promise<{ told: string; uid: string }> {
  const [reached, released] = [door(), door()];
  const rows = new HookedRows(stand, async (what) => {
    if (what !== 'keys of members') return;
    reached.open();
    await released.opened;
  });
  let retiring: ReturnType<typeof retire> | undefined;
  const goOn = async () => {
    released.open();
    expect(await retiring).toMatchObject({ end: 'retired' });
  };
  const connection = await suite.mesh.connect('manager');
  const request = connection.request.bind(connection);
  connection.request = async (subject, ...rest) => {
    if (subject.includes('.cred.') && retiring === undefined) {
      retiring = retire({ ...stand.ports, rows }, { principal: 'local.bob' });
      await Promise.race([reached.opened, retiring]);
    }
    await asking(subject, goOn);
    return request(subject, ...rest);
  };
  const keys = { operator: suite.mesh.operator, space: suite.mesh.keys };
  const by = { managerInstance: 'test', processEpoch: 1 };
  const told = await addAgent({ connection, keys, name: 'bob', read: ['team.>'], post: [], by }).then(
    () => 'it was added',
    String,
  );
  await goOn();
  const uid = (await retiring)?.uid ?? '';
  const ledger = await familyRows(stand.ports, { endpoint: 'agent', instance: uid });
  expect(ledger.type === 'rows' && [...ledger.rows.values()].map(({ state }) => state)).toEqual(['revoked']);
  return { told, uid };
}

it('an agent that is retired while it is being added gets no credential and leaves no consumer', async () => {
  const stand = await standOf(suite.mesh, patient);
  const { told, uid } = await addRetired(stand);
  expect(told).toContain('agent local.bob: reading the gate again failed');
  const manager = await jetstreamManager(stand.connection, { checkAPI: false });
  const name = deliveryConsumer({ owner: 'local', actor: 'bob', uid });
  await expect(manager.consumers.info(streams(suite.mesh.space).dlv, name)).rejects.toThrow('consumer not found');
  await stand.ports.close();
});

it('adding an agent fails and leaves no active credential when it is retired before its permissions are stored', async () => {
  const stand = await standOf(suite.mesh, patient);
  const aclRow = keySubject(buckets(suite.mesh.space).acl, 'local.bob');
  const { told, uid } = await addRetired(stand, async (subject, goOn) => {
    if (subject.startsWith(aclRow)) await goOn();
  });
  expect(told).toContain('writing the ACL row failed: it was retired meanwhile');
  expect((await suite.mesh.addAgent({ name: 'bob' })).member.uid).not.toBe(uid);
  await stand.ports.close();
});

it('a membership row that the daemon writes while the agent is being retired is removed by that retirement', async () => {
  await suite.running.stop();
  const daemon = await fakeDaemon(suite.mesh, provesAll);
  const stand = await standOf(suite.mesh, patient);
  const { member } = await suite.mesh.addAgent({ name: 'bob', read: ['team'], post: [] });
  const place = { bucket: 'members', key: memberRowKey('team', member) } as const;
  const joined = {
    ...{ channel: 'team', owner: 'local.bob', lifecycleUid: member.uid, state: 'pending', joinCursor: 0 },
    ...{ generation: 1, writerIdentity: 'local.delivery/1', updatedAt: 1 },
  };
  const rows = new HookedRows(stand, async (what) => {
    if (what !== `write ${memberKey(member)}`) return;
    expect(await stand.ports.rows.write({ ...place, value: joined, expect: 0 })).toMatchObject({ type: 'written' });
  });
  expect(await retire({ ...stand.ports, rows }, { principal: 'local.bob' })).toMatchObject({ end: 'retired' });
  expect(await stand.ports.rows.read({ ...place, schema: memberRowSchema })).toMatchObject({ type: 'absent' });
  await daemon.stop();
  await stand.ports.close();
});

it.each([
  ['a new agent with the same name stays active', true],
  ['the agent stays retired', false],
])('retiring an agent reports success when a concurrent retirement finishes first, and %s', async (_, reused) => {
  const stand = await standOf(suite.mesh, patient);
  const first = await suite.mesh.addAgent({ name: 'bob', read: ['team.>'], post: [] });
  const head = headKey('local.bob');
  let [isCleared, isOvertaken] = [false, false];
  let current = { state: 'retired', lifecycleUid: first.member.uid };
  const rows = new HookedRows(stand, async (what) => {
    // It has marked and cleared, and is about to remove: its next look at the head is the one before that.
    if (what === `read ${ledgerKey(first.member.uid, first.credential.publicKey)}`) isCleared = true;
    if (what !== `read ${head}` || !isCleared || isOvertaken) return;
    isOvertaken = true;
    expect(await retire(stand.ports, { principal: 'local.bob' })).toMatchObject({ end: 'retired' });
    if (reused) {
      current = { state: 'active', lifecycleUid: (await suite.mesh.addAgent({ name: 'bob' })).member.uid };
    }
  });
  const outcome = await retire({ ...stand.ports, rows }, { principal: 'local.bob' });
  expect(outcome).toMatchObject({ end: 'retired', reason: '', uid: first.member.uid });
  expect(isOvertaken).toBe(true);
  expect(await stand.row(head)).toMatchObject(current);
  await stand.ports.close();
});

it('retiring an agent deletes its credential file, but not that of a successor with the same name', async () => {
  const { root, space, operator, keys } = suite.mesh;
  const stand = await standOf(suite.mesh, patient);
  let successor: Record<string, unknown> | undefined;
  const rows = new HookedRows(stand, async (what, value) => {
    const isFree = what === `write ${headKey('local.bob')}` && (value as { state: string }).state === 'retired';
    if (isFree && successor === undefined) successor = { ...(await handlers.provision(bob)) };
  });
  const handlers = managerHandlers({
    root,
    space,
    family: { endpoint: 'manager', instance: 'i1' },
    lifecycleUid: 'a'.repeat(26),
    incarnation: '',
    keys: { operator, space: keys },
    ports: { ...stand.ports, rows },
    goals: () => stand.connection,
    journal: new TestJournal(),
    processEpoch: () => 1,
    mayRenew: () => false,
    serves: false,
  });
  const bob = { name: 'bob', read: ['team.>'], post: ['team.>'] };
  const path = agentCredsPath({ root, space }, 'local.bob');
  const holder = () => {
    const kept = openCreds(path);
    return kept === undefined ? undefined : readIdentity(kept.claims)?.member.uid;
  };
  const first = (await handlers.provision(bob)) as { lifecycleUid: string };
  expect(holder()).toBe(first.lifecycleUid);
  expect(await handlers.retire({ principal: 'local.bob' })).toMatchObject({ end: 'retired', uid: first.lifecycleUid });
  expect(holder()).toBe(successor?.lifecycleUid);
  expect(await handlers.retire({ principal: 'local.bob' })).toMatchObject({ uid: successor?.lifecycleUid });
  expect(existsSync(path)).toBe(false);
  expect(await handlers.retire({ principal: 'local.bob' })).toMatchObject({ end: 'already' });
  await stand.ports.close();
});
