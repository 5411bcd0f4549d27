import { expect, it } from 'vitest';
import { type Member, memberKey } from '../../../src/domain/names.ts';
import { bench, memberNamed } from '../../support/period.ts';

const [ann, bob] = [memberNamed('ann'), memberNamed('bob')];

it('the survey reports a member’s entries without copies only when it sees them for the second time in a row', async () => {
  const { period, entry } = bench();
  const { entryWriter, survey } = await period();
  await entryWriter.store([entry(ann, { channel: 'ops', seq: 1, id: 'one' })]);
  const ask = async (all = false) => {
    const made = await survey.make({ all });
    return made.type === 'survey.made' ? [...made.members].sort() : made;
  };
  expect(await ask(true)).toEqual([memberKey(ann)]);
  expect(await ask()).toEqual([]);
  await entryWriter.store([entry(bob, { channel: 'ops', seq: 1, id: 'two' })]);
  expect(await ask()).toEqual([]);
  expect(await ask()).toEqual([memberKey(bob)]);
  expect(await ask()).toEqual([]);
  // One entry went and another one came: the figures are the same, what they stand for is not.
  survey.forget(memberKey(ann));
  expect(await ask()).toEqual([memberKey(ann)]);
});

it('a survey lists the members with the fewest pending entries first', async () => {
  const { period, entry } = bench();
  const { entryWriter, survey } = await period();
  const owed = (member: Member, count: number) =>
    entryWriter.store(
      Array.from({ length: count }, (_, n) => entry(member, { channel: 'ops', seq: n + 1, id: `p${n}` })),
    );
  await owed(ann, 300);
  await owed(bob, 2);
  await owed(memberNamed('cyd'), 20);
  const made = await survey.make({ all: true });
  expect(made).toEqual({
    type: 'survey.made',
    members: ['bob', 'cyd', 'ann'].map((name) => memberKey(memberNamed(name))),
  });
});

it('a survey keeps an idle lane’s cached state when a new entry is merely not handed off yet', async () => {
  const { period, entry, grant } = bench();
  grant(ann);
  const { entryWriter, survey, lanes, laneStates } = await period();
  const key = memberKey(ann);
  await survey.make({ all: true });
  await lanes.recover(key);
  laneStates.rest(key);
  for (const seq of [1, 2, 3]) {
    await entryWriter.store([entry(ann, { channel: 'ops', seq, id: `p${seq}` })]);
    expect(await survey.make({ all: false })).toEqual({ type: 'survey.made', members: [] });
    expect(laneStates.resume(key)).toBeDefined();
    await lanes.authorize(key, 1);
    await lanes.handOff(key);
    await lanes.markHandedOff(key);
    laneStates.rest(key);
    await survey.make({ all: false });
  }
});

it('a survey reports a broker timeout when its request is unanswered', async () => {
  const { period, faults } = bench();
  const { survey } = await period();
  faults.silent('copies.counts', 1);
  expect(await survey.make({ all: true })).toEqual({ type: 'broker.silent' });
  expect(await survey.make({ all: true })).toEqual({ type: 'survey.made', members: [] });
});

it('a survey removes and counts INBOX messages whose subject names no member, and logs that once', async () => {
  const { period, broker, tally, journal } = bench();
  const { survey } = await period();
  const forge = (subject: string) => broker.inbox.publish({ subject, data: new Uint8Array() });
  forge('cotal.main.dinbox.local.x');
  forge('cotal.main.dinbox.y');
  await survey.make({ all: false });
  forge('cotal.main.dinbox.z');
  await survey.make({ all: false });
  expect([broker.inbox.size, tally.get('entries.foreign', 'foreign-subject')]).toEqual([0, 3]);
  expect(journal.told('entry.foreign')).toHaveLength(1);
});
