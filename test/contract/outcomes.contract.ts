import { describe, expect, it } from 'vitest';
import type { MemberRow } from '../../src/domain/wire/rows.ts';
import { until } from '../support/until.ts';
import { entryOf, type Fixture, type Ports, type Told, type Trouble } from './fixture.ts';

const member = { owner: 'local', actor: 'somebody', uid: 'o'.repeat(26) };
const channel = 'ops';
const row: MemberRow = {
  channel,
  owner: 'local.somebody',
  lifecycleUid: member.uid,
  state: 'pending',
  joinCursor: 0,
  generation: 1,
  writerIdentity: 't',
  updatedAt: 1,
};
const lease = {
  holder: 'a.b',
  incarnation: 'i',
  since: 1,
  acquiredAt: 1,
  ready: false,
  proofKey: '',
  proofAttestation: '',
};

interface Call {
  readonly verb: string;
  call(ports: Ports, fixture: Fixture): Promise<{ kind: string }>;
  /** What it comes to without any right. */
  readonly denied: Told;
  /** What it comes to where the store is not there. */
  readonly missing: Told;
}
/** A read by direct get has no words but silence; a request of the API is denied, or refused by number. */
const read = (verb: string, call: Call['call']): Call => ({ verb, call, denied: 'silent', missing: 'silent' });

const calls: readonly Call[] = [
  read('reading the last sequence of CHAT', ({ posts }) => posts.frontier()),
  read('reading the position of the writer’s consumer', ({ posts }) => posts.consumerInfo()),
  read('opening the writer’s consumer', ({ posts }) => posts.open({ floor: 0 })),
  read('reading one channel’s posts between two sequences', ({ posts }) =>
    posts.range({ channel, after: 0, upTo: 9 }, async () => true),
  ),
  read('reading all posts between two sequences', ({ posts }) => posts.between({ after: 0, upTo: 9 })),
  read(
    'reading a channel’s newest posts',
    async ({ posts }) => (await posts.walk({ channel, after: 0, forwards: false, limit: 3 }).next()).value,
  ),
  read(
    'reading a channel’s oldest posts',
    async ({ posts }) => (await posts.walk({ channel, after: 0, forwards: true, limit: 3 }).next()).value,
  ),
  read('finding a channel’s first post since a time', ({ posts }) => posts.firstSince({ channel, time: 0 })),
  read('reading which live posts may have been trimmed', ({ posts }) => posts.trimmed()),
  read('listing the CHAT subjects that are at their retention limit', ({ posts }) => posts.fullSubjects()),
  {
    verb: 'storing a batch of entries',
    call: ({ entries }, { space }) => entries.storeAll({ entries: [entryOf(space, member, { channel, seq: 1 })] }),
    denied: 'denied',
    missing: 'silent',
  },
  {
    verb: 'storing entries one by one',
    call: ({ entries }, { space }) => entries.storeEach({ entries: [entryOf(space, member, { channel, seq: 1 })] }),
    denied: 'denied',
    missing: 'silent',
  },
  read('reading a page of a member’s entries', ({ entries }) => entries.page({ member, after: 0, limit: 3 })),
  read('reading one entry by sequence', ({ entries }) => entries.at({ member, seqs: [1] })),
  read('reading two entries with distant sequences', ({ entries }) => entries.at({ member, seqs: [1, 1_000] })),
  read('reading a page of all members’ entries', ({ entries }) => entries.pageOfAll({ after: 0, limit: 3 })),
  {
    verb: 'removing entries by sequence',
    call: ({ entries }) => entries.remove({ seqs: [1] }),
    denied: 'denied',
    missing: 'refused',
  },
  {
    verb: 'purging a member’s entries',
    call: ({ entries }) => entries.purge({ member, upTo: 3 }),
    denied: 'denied',
    missing: 'refused',
  },
  read('counting entries', ({ entries }) => entries.counts({})),
  {
    verb: 'removing stray messages from INBOX',
    call: ({ entries }) => entries.removeForeign({ subjects: ['cotal.main.dinbox.x'], upTo: 3 }),
    denied: 'denied',
    missing: 'refused',
  },
  {
    verb: 'storing a batch of copies',
    call: ({ copies }) => copies.storeAll({ member, copies: [{ entrySeq: 1, channel, data: new Uint8Array(3) }] }),
    denied: 'denied',
    missing: 'silent',
  },
  {
    verb: 'waiting for earlier writes to DLV to finish',
    call: ({ copies }) => copies.barrier(),
    denied: 'denied',
    missing: 'silent',
  },
  read('reading a page of all members’ copies', ({ copies }) => copies.pageOfAll({ after: 0, limit: 3 })),
  read('listing a member’s copies', ({ copies }) => copies.held({ member })),
  read('reading the position of a member’s consumer', ({ copies }) => copies.consumerInfo({ member })),
  {
    verb: 'removing copies by sequence',
    call: ({ copies }) => copies.remove({ seqs: [1] }),
    denied: 'denied',
    missing: 'refused',
  },
  {
    verb: 'purging a member’s copies',
    call: ({ copies }) => copies.purge({ member, upTo: 3 }),
    denied: 'denied',
    missing: 'refused',
  },
  read('counting copies', ({ copies }) => copies.counts({})),
  {
    verb: 'removing stray messages from DLV',
    call: ({ copies }) => copies.removeForeign({ subjects: ['cotal.main.dlv.x'], upTo: 3 }),
    denied: 'denied',
    missing: 'refused',
  },
  read('reading a member’s ACL row', ({ rows }) => rows.acl({ member })),
  read('listing an agent’s lifecycles', ({ rows }) => rows.lifecycles({ principal: 'local.somebody' })),
  read('reading a membership row', ({ rows }) => rows.membership({ channel, member })),
  {
    verb: 'writing a membership row',
    call: ({ rows }) => rows.writeMembership({ channel, member, row, revision: 0 }),
    denied: 'denied',
    missing: 'silent',
  },
  read('reading a lane’s saved position', ({ rows }) => rows.mark({ member })),
  {
    verb: 'saving a lane’s position',
    call: ({ rows }) => rows.writeMark({ member, mark: { handedTo: 1 } }),
    denied: 'denied',
    missing: 'silent',
  },
  {
    verb: 'removing a lane’s saved position',
    call: ({ rows }) => rows.removeMark({ member }),
    denied: 'denied',
    missing: 'silent',
  },
  read('reading where CHAT and INBOX end', ({ posts }) => posts.ends()),
  read('reading the writer’s saved floor', ({ rows }) => rows.floor()),
  {
    verb: 'saving the writer’s floor',
    call: ({ rows }) => rows.writeFloor({ floor: 1 }),
    denied: 'denied',
    missing: 'silent',
  },
  { verb: 'reading the lease row', call: ({ leaseRows }) => leaseRows.read(), denied: 'denied', missing: 'silent' },
  {
    verb: 'writing the lease row',
    call: ({ leaseRows }) => leaseRows.write({ row: lease, revision: 4 }),
    denied: 'denied',
    missing: 'silent',
  },
  {
    verb: 'removing the lease row',
    call: ({ leaseRows }) => leaseRows.remove({ revision: 4 }),
    denied: 'denied',
    missing: 'silent',
  },
  read('starting the watch on key-value rows', ({ rowWatch }) =>
    rowWatch.follow({ channel() {}, member() {}, unreadable() {}, acl() {}, lost() {} }),
  ),
];

const listeners: readonly { verb: string; listen(ports: Ports, lost: () => void): { stop(): Promise<void> } }[] = [
  { verb: 'the writer’s pull of posts', listen: ({ posts }, lost) => posts.pull({ post() {}, room: () => 256, lost }) },
  {
    verb: 'the subscription to confirmations',
    listen: ({ copies }, lost) => copies.hearSettled({ bound() {}, settled() {}, lost }),
  },
  {
    verb: 'the watch on the lease row',
    listen: ({ leaseRows }, lost) => leaseRows.watch({ bound() {}, row() {}, gone() {}, lost }),
  },
  {
    verb: 'the subscription to rail requests',
    listen: ({ rails }, lost) => rails.serve({ bound() {}, request() {}, lost }),
  },
];

const WHEN: Record<Trouble, string> = {
  silent: 'the broker does not answer',
  gated: 'the daemon does not hold the lease',
  denied: 'the credential lacks the permission',
  missing: 'its stream or bucket is missing',
};

const ERROR: Record<Told, string> = { silent: 'no answer', denied: 'permission denied', refused: 'request refused' };

/** What every method comes to in every trouble. */
export function outcomesContract(on: () => Fixture): void {
  describe.each(['silent', 'gated', 'denied', 'missing'] as const satisfies readonly Trouble[])(
    'failed calls',
    (trouble) => {
      const wanted = (call: Call): Told => (trouble === 'denied' || trouble === 'missing' ? call[trouble] : 'silent');
      it.each(calls.map((call) => [call.verb, ERROR[wanted(call)], wanted(call), call] as const))(
        `%s returns a "%s" error instead of throwing when ${WHEN[trouble]}`,
        async (_verb, _error, told, { call }) => {
          const fixture = on();
          const outcome = await call(await fixture.troubled(trouble, told), fixture);
          expect(outcome).toMatchObject({ kind: told });
          if (told === 'denied')
            expect(outcome).toMatchObject({ subject: expect.stringMatching(/./), operation: 'publish' });
        },
      );
    },
  );

  describe('failed subscriptions', () => {
    it.each(listeners.map((each) => [each.verb, each] as const))(
      '%s reports one error when the credential lacks the permission',
      async (_verb, { listen }) => {
        const ports = await on().troubled('denied');
        let lost = 0;
        const listening = listen(ports, () => lost++);
        await until(() => lost > 0, 'the loss');
        expect(lost).toBe(1);
        await listening.stop();
      },
    );
  });
}
