/** Reads and writes that a limit above the ports splits, on the memory broker. `integration/nats/size-limits.md` lists the limits. */
import { describe, expect, it } from 'vitest';
import { KIB } from '../../src/domain/sizes.ts';
import { partsOf } from '../../src/domain/wire/body.ts';
import { chatSubject, partSubject } from '../../src/domain/wire/subjects.ts';
import { ChildIndex } from '../../src/services/children/child-index.ts';
import { childRow, keptOf } from '../../src/services/children/keep.ts';
import { KeptOutcomes } from '../../src/services/children/outcomes.ts';
import { withdrawOutcomes } from '../../src/services/children/withdraw-outcomes.ts';
import { scopeOf } from '../../src/services/reader/access/history-view.ts';
import { readHistory } from '../../src/services/requests/history/history.ts';
import { PendingSenders } from '../../src/services/writer/pending-senders.ts';
import { StoredBefore } from '../../src/services/writer/stored-before.ts';
import { SPACE } from '../support/period.ts';
import { ann, cyd, range, startReader } from '../support/reader.ts';
import { until } from '../support/until.ts';

/** A daemon whose writer copies the channel `ops` to these members. Post number n is at sequence n of CHAT. */
async function startWriter(members = [ann]) {
  const first = await startReader();
  for (const member of members) first.writeRow('ops', {}, member);
  const daemon = await first.start();
  const { fanout } = daemon.serving;
  await fanout.open();
  /** Without `bytes`, the post is as short as it can be. */
  const post = (n: number, bytes = 0) => {
    const message = JSON.parse(Buffer.from(daemon.post('local.bob', 'ops', `p${n}`)).toString());
    message.parts[0].text += 'x'.repeat(Math.max(0, bytes - JSON.stringify(message).length));
    const data = Buffer.from(JSON.stringify(message));
    daemon.broker.chat.publish({ subject: chatSubject(SPACE, 'local.bob', 'ops'), data });
  };
  /** Fans out the posts up to this one, and returns how many each round had. */
  const fanOut = async (last: number) => {
    fanout.subscribe({ waiting: () => {}, lost: () => {} });
    const rounds = [];
    while (!fanout.isSettled(last)) {
      rounds.push((await until(() => fanout.route(), 'a round begins')).posts);
      expect(await fanout.storeRound()).toEqual({ kind: 'stored' });
      await fanout.settle();
    }
    return rounds;
  };
  return { ...daemon, start: first.start, post, fanOut };
}

describe('the writer', () => {
  it('stores more entries than a round holds in order, and steps hand off more than a window', async () => {
    const { post, fanOut, entries, copies, handed, run, confirm, remove } = await startWriter([ann, cyd]);
    for (const n of range(1, 600)) post(n);
    expect(Math.max(...(await fanOut(600)))).toBeLessThanOrEqual(500);
    expect([entries(ann), entries(cyd)]).toEqual([range(1, 600), range(1, 600)]);
    await run();
    expect(copies()).toEqual(range(1, 256));
    for (const _ of range(1, 2)) {
      confirm();
      await remove();
      await run();
    }
    expect(handed()).toEqual(range(1, 600));
  });

  it('stores more posts than its buffer holds in order, which are then summarized and handed off in pages', async () => {
    const { post, fanOut, handed, start } = await startWriter([ann, cyd]);
    for (const n of range(1, 36)) post(n, 1_000 * KIB);
    expect((await fanOut(36)).length).toBeGreaterThan(2);
    const later = await start();
    const summarized = [];
    for (let page = { upTo: 0, more: true }; page.more; summarized.push(page.items.map(({ seq }) => seq)))
      page = await later.serving.requests.pending.loader.page(
        { member: ann, state: 'pending' },
        { after: page.upTo, limit: 256 },
      );
    expect(summarized).toEqual([range(1, 17), range(18, 34), range(35, 36)]);
    await later.recover().then(later.run);
    expect(handed()).toEqual(range(1, 36));
  });

  it('shares the body of a post only above 2048 bytes, and hands off both kinds whole', async () => {
    const { post, fanOut, broker, handed, start } = await startWriter([ann, cyd]);
    for (const [n, bytes] of [2_048, 2_049, 2_048].entries()) post(n + 1, bytes);
    await fanOut(3);
    const bodies = broker.inbox.all().filter(({ subject }) => subject === partSubject(SPACE, 'body'));
    expect(bodies.map(({ data }) => data.length)).toEqual([2_049]);
    const later = await start();
    await later.recover().then(later.run);
    expect(handed()).toEqual([1, 2, 3]);
    const read = ({ data }) => JSON.parse(Buffer.from(data).toString());
    expect(broker.dlv.all().map((copy) => read(copy).msg)).toEqual(broker.chat.all().map(read));
  });

  it.each(['a round', 'a join'])('finds every entry that %s has stored before, beyond a page of 256', async (of) => {
    const { post, store, entry, serving } = await startWriter();
    for (const n of range(1, 601)) post(n);
    await store(range(1, 600));
    const [before, { ports }] = [new StoredBefore(), serving];
    await (of === 'a round'
      ? before.readRounds(ports)
      : before.readMember(ports.entries, { member: ann, channel: 'ops' }, 0));
    const isFound = (seq) => before.has(entry(ann, { channel: 'ops', seq, id: `p${seq}` }));
    expect(range(1, 601).filter(isFound)).toEqual(range(1, 600));
  });

  it('counts a sender’s entries for the quota beyond a page of 1000', async () => {
    const { store, serving } = await startReader();
    await store(range(1, 1_100));
    const senders = new PendingSenders(serving.ports.entries, ann);
    await senders.read();
    expect(senders.counts([])).toEqual(new Map([['local.sender', 1_100]]));
  });
});

describe('the reader', () => {
  it('hands 1 MiB of copies to a member that is away, and the rest in order once it reads', async () => {
    const { post, fanOut, serving, state, run, copies } = await startWriter();
    serving.demand.noteClient('local.ann', true);
    for (const n of range(1, 25)) post(n, 100 * KIB);
    await fanOut(25);
    await run();
    expect(copies()).toEqual(range(1, 10));
    serving.demand.announce('local.ann', 100);
    state().readAnnounced(25);
    await run();
    expect(copies()).toEqual(range(1, 25));
  });

  it('removes every body that has no entries, beyond a page of 500', async () => {
    const { serving, broker, post, start } = await startReader();
    for (const seq of range(1, 600)) {
      const span = { count: 1, bytes: 100, seq, channel: 'ops', sender: 'local.bob' };
      await serving.ports.entries.storeAll({ entries: partsOf(post('local.bob', 'ops', `p${seq}`), span) });
    }
    broker.inbox.remove(broker.inbox.publish({ subject: partSubject(SPACE, 'body'), data: new Uint8Array() }).seq);
    await (await start()).serving.survey.make({ all: false });
    await until(() => broker.inbox.size === 0, 'the bodies are removed');
  });
});

describe('what is kept of 1100 child jobs', () => {
  const numbers = range(1, 1_100);
  const idOf = (n: number) => `child-${`${n}`.padStart(24, '0')}`;
  /** Ann has asked the children, and bob has answered them. The index is that of a later daemon. */
  async function answered() {
    const { serving, broker } = await startReader();
    const [ports, writer] = [serving.ports, { children: new ChildIndex(), index: serving.index }];
    const parent = { channel: 'to.ann', seq: 1, id: 'top' };
    for (const n of numbers) {
      const row = { id: idOf(n), seq: 2 * n, to: 'local.bob' };
      const child = writer.children.add(ann, { parent, ...row });
      const message = { id: `r${n}`, channel: 'to.ann', from: { id: 'local.bob' }, replyTo: idOf(n) };
      const data = Buffer.from(
        JSON.stringify({ ...message, ts: 1, space: SPACE, from: { ...message.from, name: 'bob' }, parts: [] }),
      );
      const targets = [{ member: ann, reason: 'durable-channel', generation: 1 }];
      const outcome = keptOf(writer, { seq: 2 * n + 1, message, data, targets });
      await ports.entries.storeAll({ entries: [childRow(child.parent, row), ...outcome] });
    }
    const children = new ChildIndex();
    await children.load(ports);
    return { ...ports, children, broker };
  }

  it('is read back whole and in order, in more than one request', async () => {
    const ports = await answered();
    const [outcomes, ids] = [new KeptOutcomes(ports), numbers.map(idOf)];
    expect(ids.map((id) => ports.children.child(ann, id)?.seq)).toEqual(numbers.map((n) => 2 * n));
    expect(await outcomes.hints(ann, ids)).toBe('unknown');
    const read = await outcomes.read(ann, await outcomes.hints(ann, ids));
    expect(read.map(({ post }) => JSON.parse(Buffer.from(post).toString()).replyTo)).toEqual(ids);
  });

  it('loses all its outcomes when their membership ends', async () => {
    const ports = await answered();
    expect(await withdrawOutcomes(ports, ann, () => true)).toBe(true);
    expect(await ports.kept.outcomes({ member: ann, after: 0, limit: 10 })).toMatchObject({ items: [] });
    expect(ports.broker.inbox.size).toBe(numbers.length);
  });
});

describe.each([
  ['forwards', { after: 0 }],
  ['backwards', {}],
])('a history that is read %s', (way, first) => {
  it.each([
    ['200 posts', 450, 0, {}],
    ['the largest reply', 25, 100 * KIB, {}],
    ['4000 searched posts', 4_100, 0, { search: '00' }],
  ])('has each post once and in order, beyond a page of %s', async (_limit, count, bytes, filter) => {
    const { post, serving } = await startWriter();
    for (const n of range(1, count)) post(n, bytes);
    const acl = { kind: 'grant', allow: ['>'], issued: ['>'] };
    const scope = scopeOf({ membership: () => undefined }, { member: ann, acl }, { channel: 'ops' });
    const pages = [];
    for (let next = first; next !== undefined;) {
      const page = await readHistory({ ...serving.ports, space: SPACE }, scope, {
        channel: 'ops',
        limit: 200,
        ...filter,
        ...next,
      });
      pages.push(page.items.map(({ msg }) => msg.id));
      next = page.next;
    }
    const wanted = range(1, count)
      .map((n) => `p${n}`)
      .filter((id) => id.includes(filter.search ?? ''));
    expect(pages.length).toBeGreaterThan(1);
    expect((way === 'forwards' ? pages : pages.toReversed()).flat()).toEqual(wanted);
  });
});
