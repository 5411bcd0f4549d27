import { describe, expect, it } from 'vitest';
import type { Agent, Left } from '../../../src/client/client.ts';
import { railSubjects } from '../../../src/domain/wire/subjects.ts';
import { fixtureOfEachTest, joinDurably } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const CHANNEL = 'team.general';
const CLOSED = { code: 'client.closed' };

describe('a client that is closed', () => {
  it('a closed client rejects every call with client.closed, for joined and new channels alike', async () => {
    await fixture.serve();
    const agent = await fixture.connect(await fixture.add('bob'));
    await joinDurably(agent, CHANNEL);
    await agent.close();
    for (const channel of [CHANNEL, 'team.new']) {
      await expect(agent.join(channel)).rejects.toMatchObject(CLOSED);
      await expect(agent.leave(channel)).rejects.toMatchObject(CLOSED);
      await expect(agent.history(channel)).rejects.toMatchObject(CLOSED);
      await expect(agent.post({ channel, text: 'late' })).rejects.toMatchObject(CLOSED);
    }
    await expect(agent.memberships()).rejects.toMatchObject(CLOSED);
    await expect(agent.pendingCount()).rejects.toMatchObject(CLOSED);
    expect(agent.standings().map(({ channel }) => channel)).toEqual([CHANNEL]);
  });

  it('closing a client rejects its unanswered calls with client.closed', async () => {
    // It hears every question, and answers none.
    const mute = await fixture.mesh.connect('delivery');
    let heard = 0;
    mute.subscribe(railSubjects('main', 'delivery'), { callback: () => void heard++ });
    await mute.flush();
    const agent = await fixture.connect(await fixture.add('bob'), { timeoutMs: 60_000 });
    const calls = [
      agent.memberships(),
      agent.pendingCount(),
      agent.history(CHANNEL),
      agent.join(CHANNEL),
      agent.leave('team.other'),
    ];
    const ended = Promise.allSettled(calls);
    await until(
      () => heard >= calls.length,
      () => heard,
    );
    await agent.close();
    expect(await ended).toMatchObject(calls.map(() => ({ status: 'rejected', reason: CLOSED })));
  });
});

describe('a leave', () => {
  it('leave() succeeds when it is called from the onStanding callback that reports the join', async () => {
    await fixture.serve();
    const leaving = Promise.withResolvers<Left>();
    const agent: Agent = await fixture.connect(await fixture.add('bob'), {
      onStanding: ({ state }) => {
        if (state === 'durable') leaving.resolve(agent.leave(CHANNEL));
      },
    });
    await agent.join(CHANNEL);
    expect(await leaving.promise).toEqual({ channel: CHANNEL, left: true, dropped: 0 });
  });
});
