import { describe, expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { texts } from '../../support/delivery/agent.ts';
import { addRows, breakMembership, changeAcl, countIn, loseAcl, owedTo, retire } from '../../support/delivery/store.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { until } from '../../support/until.ts';

const CHANNEL = 'team.general';

describe('read authorization', () => {
  const suite = deliverySuite({ env: { COTAL_DELIVERY_GIVE_UP_SPACING_MS: '20' } });
  const delivery = () => suite.mesh.connect('delivery');

  it('unread copies are withdrawn when a member loses read permission, and do not return when it regains it', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob', { read: ['team.>', 'ops'] })];
    await bob.join(CHANNEL);
    await bob.join('ops');
    await alice.post(CHANNEL, { text: 'secret' });
    await alice.post('ops', { text: 'open' });
    await until(
      async () => (await bob.asked('pendingCount', {})).handedOff === 2,
      () => suite.running.state(),
    );
    await changeAcl(suite.mesh, bob.member, (row) => ({ ...row, allowSubscribe: ['ops'], revision: 2 }));
    await until(
      async () => (await owedTo(suite.mesh, await delivery(), bob.member)).entries === 1,
      () => suite.running.state(),
    );
    expect(texts(await bob.read(1))).toEqual(['open']);
    await changeAcl(suite.mesh, bob.member, (row) => ({ ...row, allowSubscribe: ['team.>', 'ops'], revision: 3 }));
    await alice.post(CHANNEL, { text: 'later' });
    expect(texts(await bob.read(1))).toEqual(['later']);
    expect(texts(await bob.take(1, 1_000))).toEqual([]);
  });

  it('a copy that a member has returned keeps its place when the copies of another channel are withdrawn', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob', { read: ['team.>', 'ops'] })];
    await bob.join(CHANNEL);
    await bob.join('ops');
    for (const text of ['one', 'two']) await alice.post(CHANNEL, { text });
    await alice.post('ops', { text: 'earlier' });
    for (const { message } of await bob.take(3)) message.nak();
    await bob.connection.flush();
    await changeAcl(suite.mesh, bob.member, (row) => ({ ...row, allowSubscribe: ['ops'], revision: 2 }));
    await until(
      async () => (await owedTo(suite.mesh, await delivery(), bob.member)).entries === 1,
      () => suite.running.state(),
    );
    await alice.post('ops', { text: 'later' });
    expect(texts(await bob.read(2))).toEqual(['earlier', 'later']);
  });

  it('an agent cannot join or read a channel that its stored permissions allow but its credential does not', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob', { read: ['team.>'] })];
    await changeAcl(suite.mesh, bob.member, (row) => ({ ...row, allowSubscribe: ['team.>', 'secret'], revision: 2 }));
    expect(await bob.join('secret')).toMatchObject({ durable: false });
    const refused = await bob.ask('readHistory', { channel: 'secret' });
    expect(refused).toMatchObject({
      ok: false,
      error: { code: 'rail.not-readable', facts: { channel: expect.any(String) } },
    });
    await bob.join(CHANNEL);
    await alice.post(CHANNEL, { text: 'allowed' });
    expect(texts(await bob.read(1))).toEqual(['allowed']);
  });

  it('the reader removes all 1,000 entries of a retired agent, and a restarted daemon finds none', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    for (let i = 0; i < 40; i++)
      await Promise.all(Array.from({ length: 25 }, (_, k) => alice.post(CHANNEL, { id: `${i}-${k}` })));
    const connection = await delivery();
    await until(
      async () => (await owedTo(suite.mesh, connection, bob.member)).entries === 1000,
      () => suite.running.state(),
      30_000,
    );
    await retire(suite.mesh, bob.member);
    await until(
      async () => {
        const { entries, copies } = await owedTo(suite.mesh, connection, bob.member);
        return entries === 0 && copies === 0;
      },
      () => suite.running.state(),
    );
    await suite.restart();
    expect(suite.running.daemon.tally.get('entries.retired')).toBe(0);
    expect(suite.running.journal.count('lane.removal-given-up')).toBe(0);
  });

  it('a member’s entries are kept while its permissions row is missing, and are delivered once the row is back', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    let row: object = {};
    await changeAcl(suite.mesh, bob.member, (before) => {
      row = before;
      return before;
    });
    await loseAcl(suite.mesh, bob.member);
    await alice.post(CHANNEL, { text: 'kept' });
    await until(
      () => suite.running.journal.count('lane.given-up') === 1,
      () => suite.running.state(),
    );
    expect(suite.running.journal.lines()).toContain(
      `! delivery: no permissions (ACL row) found for ${bob.member.owner}.${bob.member.actor}.${bob.member.uid} after 11 attempts; its entries are kept until there are some`,
    );
    expect((await owedTo(suite.mesh, await delivery(), bob.member)).entries).toBe(1);
    await suite.restart();
    await alice.post(CHANNEL, { text: 'also kept' });
    await until(
      async () => (await owedTo(suite.mesh, await delivery(), bob.member)).entries === 2,
      () => suite.running.state(),
    );
    await changeAcl(suite.mesh, bob.member, () => row);
    await until(
      async () => (await bob.asked('pendingCount', {})).handedOff === 2,
      () =>
        JSON.stringify([
          suite.running.state(),
          suite.running.daemon.actor.system.get('daemon')?.getSnapshot().children.reader?.getSnapshot().context,
          suite.running.journal.told,
        ]),
    );
    expect(texts(await bob.read(2))).toEqual(['kept', 'also kept']);
  });

  it('an unreadable membership row is logged and blocks only its own channel, until it is readable again', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join('broken');
    await bob.join('fine');
    let row: object = {};
    await changeAcl(suite.mesh, bob.member, (before) => {
      row = before;
      return before;
    });
    // Without an ACL row both are copied, and nothing is handed off.
    await loseAcl(suite.mesh, bob.member);
    await alice.post('broken', { text: 'waits' });
    await alice.post('fine', { text: 'comes' });
    const connection = await delivery();
    await until(
      async () => (await owedTo(suite.mesh, connection, bob.member)).entries === 2,
      () => suite.running.state(),
    );
    const mend = await breakMembership(suite.mesh, 'broken', bob.member);
    await changeAcl(suite.mesh, bob.member, () => row);
    expect(texts(await bob.read(1))).toEqual(['comes']);
    await until(
      async () => (await owedTo(suite.mesh, connection, bob.member)).entries === 1,
      () => suite.running.state(),
    );
    expect(suite.running.journal.lines()).toContain(
      `! delivery: the membership row of ${memberKey(bob.member)} on broken cannot be read, or is older than its entries; they are kept and wait for the row`,
    );
    await alice.post('broken', { text: 'waits too' });
    await until(
      async () => (await owedTo(suite.mesh, connection, bob.member)).entries === 2,
      () => suite.running.state(),
    );
    await mend();
    expect(texts(await bob.read(2))).toEqual(['waits', 'waits too']);
    await until(
      async () => (await owedTo(suite.mesh, connection, bob.member)).entries === 0,
      () => suite.running.state(),
    );
  });

  it('a hundred members without stored permissions do not delay delivery to a healthy member', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    const lost = await addRows(suite.mesh, { channel: CHANNEL, count: 100, acl: false });
    await alice.post(CHANNEL, { text: 'for everybody' });
    expect(texts(await bob.read(1))).toEqual(['for everybody']);
    expect(suite.running.journal.count('lane.given-up')).toBeLessThan(lost.length);
    await until(
      () => suite.running.journal.count('lane.given-up') === lost.length,
      () => suite.running.state(),
      30_000,
    );
    expect(await countIn(await delivery(), streams(suite.mesh.space).inbox)).toBe(lost.length);
  });
});
