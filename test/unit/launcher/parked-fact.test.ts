import { expect, it } from 'vitest';
import { keptSubject } from '../../../src/domain/wire/kept.ts';
import { parkedSubject } from '../../../src/domain/wire/parked.ts';
import { parkedFact } from '../../../src/launcher/doctor/parked-fact.ts';

it("parked posts are counted also if the subjects of child jobs fill the broker's first page", async () => {
  const member = { owner: 'local', actor: 'planner', uid: 'a'.repeat(26) };
  const all = [
    ...['child', 'outcome'].map((kept) => [keptSubject('main', { kept, member, job: 'job' }), 3]),
    [parkedSubject('main', { member, channel: 'to.planner', generation: 1 }), 1],
  ];
  const request = async (_, query) => {
    const { offset = 0 } = JSON.parse(query);
    const subjects = Object.fromEntries(all.slice(offset, offset + 2));
    return { data: Buffer.from(JSON.stringify({ total: all.length, state: { subjects } })) };
  };
  expect(await parkedFact({ request }, 'main', 1_000)).toMatchObject({
    fact: { value: [{ member: 'local.planner', count: 1 }] },
    total: 7,
  });
});
