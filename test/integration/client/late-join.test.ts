/** A leave, and a join of the same channel that the daemon has not answered yet. The daemon is the test's own. */
import type { Msg } from '@nats-io/nats-core';
import { describe, expect, it } from 'vitest';
import type { MemberRow } from '../../../src/domain/wire/rows.ts';
import { railSubjects } from '../../../src/domain/wire/subjects.ts';
import { fixtureOfEachTest } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const CHANNEL = 'team.general';

/**
 * A daemon that keeps one membership. While `held`, it carries out no join and sends no list. A list shows what there was
 * when it was asked for, and what the joins before it made. While `isUnreadable`, nobody can read its answers.
 */
class OwnDaemon {
  readonly asked: string[] = [];
  held: Promise<void> | undefined;
  isUnreadable = false;
  row: MemberRow | undefined;
  #joining: Promise<void> | undefined;
  readonly #uid: string;

  constructor(uid: string) {
    this.#uid = uid;
  }

  async serve(): Promise<void> {
    const connection = await fixture.mesh.connect('delivery');
    connection.subscribe(railSubjects('main', 'delivery'), { callback: (_, message) => void this.#hear(message) });
    await connection.flush();
  }

  async #hear(message: Msg): Promise<void> {
    const { op, args } = message.json<{ op: string; args: { generation: number } }>();
    this.asked.push(op);
    const data = await this.#answer(op, args.generation);
    message.respond(JSON.stringify({ ok: true, data: this.isUnreadable ? undefined : data }));
  }

  async #answer(op: string, generation: number): Promise<object> {
    if (op === 'listMemberships') await this.#joining;
    const { row } = this;
    switch (op) {
      case 'durableJoin':
        this.#joining = this.held;
        await this.held;
        return this.#join();
      case 'durableLeave':
        if (row?.generation !== generation) return { left: false, dropped: 0, reason: 'another one is open' };
        this.row = { ...row, state: 'left' };
        return { left: true, dropped: 0 };
      case 'listMemberships':
        await this.held;
        return { memberships: row === undefined ? [] : [{ ...row, ageMs: 0 }] };
      default:
        return { pending: 0, handedOff: 0, oldestAgeMs: null, givenUp: 0 };
    }
  }

  #join(): object {
    const generation = (this.row?.generation ?? 0) + (this.row?.state === 'active' ? 0 : 1);
    this.row = {
      ...{ channel: CHANNEL, owner: 'local.bob', lifecycleUid: this.#uid, state: 'active' as const, generation },
      ...{ joinCursor: 0, writerIdentity: 'test', updatedAt: 1 },
    };
    return { durable: true, generation, joinCursor: 0 };
  }
}

describe('a leave', () => {
  const start = async () => {
    const bob = await fixture.add('bob');
    const daemon = new OwnDaemon(bob.member.uid);
    await daemon.serve();
    return { daemon, agent: await fixture.connect(bob) };
  };
  const hasAsked = (daemon: OwnDaemon, op: string) =>
    until(
      () => daemon.asked.includes(op),
      () => daemon.asked,
    );

  it('a leave during a join that the daemon is still processing ends that membership', async () => {
    const { daemon, agent } = await start();
    const granting = Promise.withResolvers<void>();
    daemon.held = granting.promise;
    const joining = agent.join(CHANNEL);
    await hasAsked(daemon, 'durableJoin');
    daemon.held = undefined;
    const leaving = agent.leave(CHANNEL);
    // When this is answered, the daemon has also met what the leave asked for at once.
    await agent.pendingCount();
    granting.resolve();
    expect(await leaving).toEqual({ channel: CHANNEL, left: true, dropped: 0 });
    expect(daemon.row).toMatchObject({ state: 'left', generation: 1 });
    expect(await joining).toEqual({ channel: CHANNEL, state: 'left' });
  });

  it('a leave is not undone by an automatic rejoin that the client was about to send', async () => {
    const { daemon, agent } = await start();
    await agent.join(CHANNEL);
    await fixture.setClass(CHANNEL, 'live');
    await until(() => agent.standings()[0]?.state === 'live', 'the class is not noticed');
    const listing = Promise.withResolvers<void>();
    daemon.held = listing.promise;
    await fixture.setClass(CHANNEL, 'durable');
    await hasAsked(daemon, 'listMemberships');
    expect(await agent.leave(CHANNEL)).toEqual({ channel: CHANNEL, left: true, dropped: 0 });
    daemon.held = undefined;
    listing.resolve();
    // The join would reach the daemon before the last of these.
    for (let turn = 0; turn < 3; turn++) await agent.pendingCount();
    expect(daemon.row).toMatchObject({ state: 'left', generation: 1 });
    expect(agent.standings()).toEqual([{ channel: CHANNEL, state: 'left' }]);
  });

  it('after a rejoin whose answer was lost, a leave still ends the membership', async () => {
    const { daemon, agent } = await start();
    await agent.join(CHANNEL);
    await agent.leave(CHANNEL);
    daemon.isUnreadable = true;
    expect(await agent.join(CHANNEL)).toMatchObject({ state: 'live' });
    daemon.isUnreadable = false;
    expect(await agent.leave(CHANNEL)).toEqual({ channel: CHANNEL, left: true, dropped: 0 });
    expect(daemon.row).toMatchObject({ state: 'left', generation: 2 });
  });

  it('after the answers to a join and a leave were both lost, the next join starts a new membership', async () => {
    const { daemon, agent } = await start();
    await agent.join(CHANNEL);
    await agent.leave(CHANNEL);
    daemon.isUnreadable = true;
    expect(await agent.join(CHANNEL)).toMatchObject({ state: 'live' });
    expect(await agent.leave(CHANNEL)).toMatchObject({ left: false });
    daemon.isUnreadable = false;
    expect(await agent.join(CHANNEL)).toMatchObject({ state: 'durable', generation: 3 });
  });
});
