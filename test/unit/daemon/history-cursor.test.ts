/** What the cursor of `readHistory` says about posts that the reader may not see, and what its times mean. */
import { expect, it } from 'vitest';
import { HistoryPages } from '../../../src/client/history.ts';
import { scopeOf } from '../../../src/services/reader/access/history-view.ts';
import { readHistory } from '../../../src/services/requests/history/history.ts';

it('an agent that reads a pattern learns no sequence of a direct post to an earlier agent of its name', async () => {
  const channels = new Map([
    ...[3, 4, 700, 1_500, 1_501].map((seq) => [seq, 'to.bob']),
    ...[2, 5, 900].map((seq) => [seq, 'team']),
  ]);
  const stored = [...channels]
    .sort(([a], [b]) => a - b)
    .map(([seq, channel]) => {
      const parts = [{ kind: 'text', text: 'x'.repeat(channel === 'team' ? 900 : 3_000) }];
      const post = { id: `${seq}`, ts: 1, space: 'main', from: { id: 'local.a', name: 'a' }, channel, parts };
      return {
        seq,
        storedAt: seq,
        subject: `cotal.main.chat.local.a.${channel}`,
        data: Buffer.from(JSON.stringify(post)),
      };
    });
  const posts = {
    firstSince: async ({ time }) => ({ kind: 'read', seq: stored.find(({ seq }) => seq >= time)?.seq }),
    trimmed: async () => ({ kind: 'read', after: 0, upTo: 0 }),
    async *walk({ after, before = Number.POSITIVE_INFINITY, forwards }) {
      const found = stored.filter(({ seq }) => seq > after && seq < before);
      if (found.length > 0) yield forwards ? found : found.toReversed();
    },
  };
  const acl = { kind: 'grant', allow: ['>'], issued: ['>'], direct: true, addedAfter: 2_000 };
  const scope = scopeOf(
    { membership: () => undefined },
    { member: { owner: 'local', actor: 'bob' }, acl },
    { channel: '>' },
  );
  const ports = { space: 'main', posts, maxPayload: () => 2_500 };
  for (const first of [{ after: 0 }, { before: 3_000 }, { after: 0, until: 1_000 }]) {
    const [shown, told] = [[], []];
    for (let next = first; next !== undefined;) {
      const page = await readHistory(ports, scope, { channel: '>', ...next });
      shown.push(...page.items.map(({ seq }) => seq));
      told.push(page.readTo, page.next?.after, page.next?.before);
      next = page.next;
    }
    expect(shown.toSorted()).toEqual([2, 5, 900]);
    expect(told.filter((seq) => channels.get(seq) === 'to.bob')).toEqual([]);
  }
});

it('a time does not become the sequence of a direct post to an earlier agent of that name', async () => {
  // Each post is stored at the time that is its sequence. The agent was added after post 4200.
  const channels = { team: Array.from({ length: 4_100 }, (_, n) => n + 1), 'to.bob': [4_150, 4_300] };
  const posts = {
    firstSince: async ({ channel, time }) => ({ kind: 'read', seq: channels[channel].find((seq) => seq >= time) }),
    async *walk({ channel, after, before = Number.POSITIVE_INFINITY }) {
      const seqs = channels[channel].filter((seq) => seq > after && seq < before);
      if (seqs.length > 0) yield seqs.map((seq) => ({ seq, storedAt: seq, subject: '', data: new Uint8Array() }));
    },
  };
  const views = [
    { channel: 'team', floor: 0 },
    { channel: 'to.bob', floor: 4_200 },
  ];
  const ports = { space: 'main', posts, maxPayload: () => 1_000_000 };
  const page = await readHistory(ports, { views, release: () => undefined }, { channel: '>', after: 0, until: 4_120 });
  expect(page.next).toEqual({ after: 4_000, before: 4_300 });
});

it('no post outside the asked time is shown on any page, although the broker’s clock was set back', async () => {
  const times = [100, 200, 210, 50, 220, 60, 400, 230].map((time) => 2e12 + time);
  const stored = times.map((storedAt, at) => {
    const post = { id: `${at}`, ts: 1, space: 'main', from: { id: 'local.a', name: 'a' }, channel: 'team' };
    const data = Buffer.from(JSON.stringify({ ...post, parts: [{ kind: 'text', text: 'x' }] }));
    return { seq: at + 1, storedAt, subject: 'cotal.main.chat.local.a.team', data };
  });
  const posts = {
    // As a binary search may do, it misses the post at 400.
    firstSince: async ({ time }) => ({ kind: 'read', seq: time <= times[1] ? 2 : undefined }),
    async *walk({ after }) {
      yield stored.slice(after);
    },
  };
  const scope = { views: [{ channel: 'team', floor: 0 }], release: (_, message) => message };
  const ask = (args) => readHistory({ space: 'main', posts, maxPayload: () => 1_000_000 }, scope, args);
  const asked = { since: 2e12 + 150, until: 2e12 + 300 };
  expect((await ask({ channel: 'team', ...asked })).items.map(({ seq }) => seq)).toEqual([2, 3, 5, 8]);
  for (const limit of [1, 10]) {
    const seqs = [];
    for (let query = asked; query;) {
      for await (const { items, next } of new HistoryPages('team', query).read(ask, limit, 1)) {
        seqs.push(...items.map(({ seq }) => seq));
        query = next;
      }
    }
    expect(seqs).toEqual([2, 3, 5, 8]);
  }
});
