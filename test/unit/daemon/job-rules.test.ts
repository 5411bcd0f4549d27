/** The daemon's rules for jobs that no seed is sure to reach, in the simulated mesh. Its ledger watches each case too. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { startJobs, wait } from '../../support/world/job-schedule.ts';

const times = <T>(length: number, make: (n: number) => T): T[] => Array.from({ length }, (_, n) => make(n));

async function start(numbers = {}) {
  const world = await startJobs(1, { windowSize: 4, ...numbers });
  const { network } = world;
  onTestFinished(() => {
    world.look();
    expect(world.wrong).toEqual([]);
  });
  const rest = () => wait(world, () => false, 2_000);

  /** The answer; undefined if none comes. */
  async function ask(person, op: string, args: object) {
    let answer: unknown;
    const rail = op === 'findJobs' ? 'delivery-admin' : undefined;
    world.ask(person, { op, args, rail, about: `[${world.ledger.now()}]`, refused: expect.fail }, (data) => {
      answer = data;
    });
    await network.quiesce();
    await wait(world, () => answer !== undefined, 5_000);
    return answer;
  }

  async function states(from, jobs, op = 'postStates') {
    if (op === 'settlePosts') for (const job of jobs) job.cause ??= 'cancelled';
    const answer = await ask(from, op, { to: jobs[0].to.name, seqs: jobs.map(({ seq }) => seq) });
    return answer?.states.map(({ state, why }) => why ?? state);
  }

  /** Takes and confirms all that comes, and returns its jobs. */
  async function readAll(person) {
    const jobs = [];
    do {
      jobs.push(...person.inFlight.map((copy) => world.jobOf(person, copy)));
      world.confirm(person, person.inFlight.length);
      await rest();
      world.take(person, 1_000);
    } while (person.inFlight.length > 0);
    return jobs;
  }

  /** The writer stops in a round, so that later posts wait for it until the result is called. */
  async function holdWriter() {
    const release = world.faults.hold('entries.storeAll', 1);
    world.postOnChannel(world.people[2], 'ops', []);
    await rest();
    return release;
  }

  const cancel = (from, jobs) => states(from, jobs, 'settlePosts');
  return { world, people: world.people, rest, ask, states, cancel, readAll, holdWriter };
}

it('a sender sees and takes back its own direct posts, with a copy, without one or parked, and nobody else does', async () => {
  const { world, people, rest, ask, states, cancel, readAll } = await start({ quota: 10 });
  const [ann, ben, cat] = people;
  const sent = times(11, () => world.postDirect(ann, ben));
  sent[10].cause = 'beyond the quota';
  await rest();
  world.take(ben, 2);
  world.confirm(ben, 1);
  world.park(ben, ben.inFlight[0]);
  await rest();
  const jobs = [0, 1, 2, 9, 10].map((n) => sent[n]);
  const before = ['absent', 'parked', 'pending', 'pending', 'quota'];
  for (const look of [states, cancel]) expect(await look(cat, jobs)).toEqual(times(5, () => 'removed'));
  expect(await states(ann, jobs)).toEqual(before);
  const { items } = await ask(ben, 'readThreads', {
    channel: jobs[0].channel,
    ids: jobs.map(({ id }) => id),
    pending: true,
  });
  expect(items.map(({ seq }) => seq)).toEqual(jobs.slice(1, 4).map(({ seq }) => seq));

  expect(await cancel(ann, jobs)).toEqual(before);
  expect(await states(ann, jobs)).toEqual(['absent', 'cancelled', 'cancelled', 'cancelled', 'quota']);
  expect((await ask(ben, 'listParked', {})).items).toEqual([]);
  expect((await readAll(ben)).map(String)).toEqual(sent.slice(3, 9).map(String));
  world.retire(ben);
  expect(await states(ann, [sent[5]])).toEqual(['recipient']);
});

it('a large job without a copy is no longer pending after its cancel', async () => {
  const { world, people, rest, states, cancel } = await start();
  const [ann, ben] = people;
  times(4, () => world.postDirect(ann, ben));
  const jobs = [world.postDirect(ann, ben, { bytes: 10_000 })];
  await rest();
  const seen = [await states(ann, jobs), await cancel(ann, jobs), await states(ann, jobs)];
  expect(seen.flat()).toEqual(['pending', 'pending', 'cancelled']);
});

it('replies and single posts are confirmed behind a full window, and nothing else is', async () => {
  const { world, people, rest, ask, readAll } = await start();
  const [dan, eve] = people;
  const unread = times(6, () => world.postDirect(eve, dan));
  const question = world.postDirect(dan, eve, { id: 'q'.repeat(100) });
  const [a, b] = ['a', 'b'].map((id) => world.postDirect(eve, dan, { id, answers: question }));
  const single = world.postDirect(eve, dan);
  for (const job of [a, single]) job.cause = 'confirmed';
  const replies = ['a', 'c'].map((id) => ({ from: eve.principal, id, replyTo: question.id }));
  expect(await ask(dan, 'settlePosts', { replies })).toEqual({ states: [{ state: 'pending' }, { state: 'absent' }] });
  await rest();
  expect(await ask(dan, 'confirmPost', { seq: single.seq })).toEqual({ again: false });
  expect((await readAll(dan)).map(String)).toEqual([...unread, b].map(String));
});

it('a skip removes chatter and the posts for others, and keeps each kind of post that is for the agent', async () => {
  const { world, people, rest, ask, readAll } = await start({ windowSize: 256 });
  const [ann, ben, cat] = people;
  const kindsFor = ({ name }) =>
    [
      world.postOnChannel(ann, 'ops', [name]),
      world.postOnChannel(ann, 'ops', [], { question: { to: name } }),
      world.postOnChannel(ann, 'ops', [], { addressees: { names: [name] } }),
      world.postOnChannel(ann, 'ops', [], { addressees: { author: name } }),
    ].map((seq) => world.ledger.of(ben, seq));
  const kept = kindsFor(ben);
  const skipped = [...kindsFor(cat), world.ledger.of(ben, world.postOnChannel(ann, 'ops', [], { question: {} }))];
  kept.push(world.ledger.of(ben, world.postOnChannel(ann, 'ops', ['all'])));
  for (const job of skipped) job.cause = 'skipped';
  await rest();
  const answer = await ask(ben, 'skipPosts', { channel: 'ops', upTo: world.broker.chat.lastSeq });
  expect(answer).toMatchObject({ skipped: skipped.length, kept: kept.length, more: false });
  expect((await readAll(ben)).map(String)).toEqual(kept.map(String));
});

it('a page of unread posts is confirmed without the one that another reader has taken since the peek', async () => {
  const { world, people, rest, ask, states } = await start();
  const [ann, ben] = people;
  const jobs = times(3, () => world.postDirect(ann, ben));
  await rest();
  const { items } = await ask(ben, 'peekPending', { keys: true });
  world.take(ben, 1);
  for (const job of jobs.slice(1)) job.cause = 'confirmed';
  const posts = items.map(({ key, seq, msg }) => ({ key, seq, channel: msg.channel }));
  const answer = await ask(ben, 'confirmPosts', { posts, unread: true });
  expect(answer.states).toEqual(['delivered', 'confirmed', 'confirmed']);
  expect(await states(ann, jobs)).toEqual(['pending', 'absent', 'absent']);
});

it("jobs that wait for the writer are pending, and nothing waits for the writer in the asker's turn", async () => {
  const { world, people, states, holdWriter } = await start();
  const [ann, ben] = people;
  await holdWriter();
  const jobs = times(3, () => world.postDirect(ann, ben));
  const answered = [];
  const replies = [{ from: ben.principal, id: 'reply', replyTo: jobs[0].id }];
  for (const [op, args] of Object.entries({ settlePosts: { replies }, readHistory: { channel: 'ops' } })) {
    world.ask(ann, { op, args }, () => answered.push(op));
  }
  await world.network.quiesce();
  expect(answered).toEqual(['readHistory']);
  expect(await states(ann, jobs)).toEqual(times(3, () => 'pending'));
  await wait(world, () => answered.length === 2, 5_000);
  expect(answered).toEqual(['readHistory', 'settlePosts']);
});

it.each(['pendingCount', 'peekPending', 'peekAddressed'])(
  '%s finds a post that was stored before, although the writer has yet to fan it out',
  async (op) => {
    const { world, people, holdWriter } = await start();
    const [ann, , cat] = people;
    const release = await holdWriter();
    world.postDirect(ann, cat);
    const answers = [];
    world.ask(cat, { op, args: {} }, ({ pending, items }) => answers.push(pending ?? items.length));
    await world.network.quiesce();
    release();
    await wait(world, () => answers.length > 0, 5_000);
    expect(answers).toEqual([1]);
  },
);

/** Posts to each of `recipients` while CHAT delivers nothing to the writer, and deletes the last of these posts. */
function postAndDeleteLast(world, recipients) {
  const withheld = vi.spyOn(world.broker.fanout, 'next').mockReturnValue(undefined);
  const last = recipients.map((to) => world.postDirect(world.people[0], to)).at(-1);
  last.cause = 'deleted';
  world.broker.chat.remove(last.seq);
  return () => withheld.mockRestore();
}

it.each([
  ['pendingCount', {}, { pending: 0 }],
  ['settlePosts', { replies: [{ from: 'local.ann', id: 'reply', replyTo: 'job' }] }, { states: [{ state: 'absent' }] }],
  ['skipPosts', { channel: 'ops', upTo: 1_000 }, { more: false }],
])('%s does not wait for the writer to reach a last post that was deleted', async (op, args, expected) => {
  const { world, people } = await start();
  const [, ben, cat] = people;
  postAndDeleteLast(world, [ben])();
  const answers = [];
  world.ask(cat, { op, args }, (answer) => answers.push(answer));
  await world.network.quiesce();
  expect(answers).toMatchObject([expected]);
});

it('a post that has not reached the writer is counted although the post after it was deleted', async () => {
  const { world, people } = await start();
  const [, ben, cat] = people;
  const release = postAndDeleteLast(world, [cat, ben]);
  const answers = [];
  world.ask(cat, { op: 'pendingCount', args: {} }, ({ pending }) => answers.push(pending));
  await world.network.quiesce();
  release();
  await wait(world, () => answers.length > 0, 5_000);
  expect(answers).toEqual([1]);
});

it('an empty count is answered while CHAT does not tell whether the writer is behind', async () => {
  const { world, people } = await start();
  const [, ben, cat] = people;
  postAndDeleteLast(world, [ben])();
  onTestFinished(world.faults.hold('posts.page', 1));
  const answers = [];
  world.ask(cat, { op: 'pendingCount', args: {} }, ({ pending }) => answers.push(pending));
  await wait(world, () => answers.length > 0, 2_500);
  expect(answers).toEqual([0]);
});

it.each([0, 1])('%i pending posts are counted while CHAT does not answer', async (count) => {
  const { world, people, rest, ask } = await start();
  const [ann, , cat] = people;
  times(count, () => world.postDirect(ann, cat));
  await rest();
  onTestFinished(world.faults.hold('posts.frontier', 1));
  expect(await ask(cat, 'pendingCount', {})).toMatchObject({ pending: count });
});

it.each(['the same', 'the next'])(
  'a job that is cancelled before its round gets no copy from %s daemon',
  async (which) => {
    const { world, people, states, cancel, readAll, holdWriter } = await start();
    const [ann, ben] = people;
    const release = await holdWriter();
    const [unwanted, wanted] = times(2, () => world.postDirect(ann, ben));
    expect(await cancel(ann, [unwanted])).toEqual(['pending']);
    if (which === 'the next') {
      await world.killDaemon();
      world.startDaemon();
      await wait(world, () => world.isServed);
    }
    release();
    expect((await readAll(ben)).filter((job) => job.isDirect).map(String)).toEqual([String(wanted)]);
    expect([unwanted.stays.length, await states(ann, [unwanted])]).toEqual([0, ['cancelled']]);
  },
);

it('a cancel that could not be stored gets no reply, and only the sender can cancel', async () => {
  const { world, people, states, cancel, holdWriter } = await start();
  const [ann, ben, eve] = people;
  await holdWriter();
  const jobs = [world.postDirect(ann, ben)];
  expect(await cancel(eve, jobs)).toEqual(['unknown']);
  const mend = world.faults.silent('rows.writeFloor');
  expect([await cancel(ann, jobs), await states(ann, jobs)]).toEqual([undefined, ['pending']]);
  mend();
  expect([await cancel(ann, jobs), await states(ann, jobs)]).toEqual([['pending'], ['cancelled']]);
});

it('the pending replies to one post come in pages, each once', async () => {
  const { world, people, rest, ask } = await start({ batchSize: 1_000 });
  const [ann, ben] = people;
  const answers = world.postDirect(ann, ben);
  const replies = times(300, () => world.postDirect(ben, ann, { answers }));
  await rest();
  const pages = [];
  for (let page = { after: 0, more: true }; page.more; pages.push(page.items)) {
    const { channel } = replies[0];
    page = await ask(ann, 'readThreads', { channel, ids: [answers.id], pending: true, after: page.after });
  }
  expect(pages.length).toBeGreaterThan(1);
  expect(pages.flat().map(({ seq }) => seq)).toEqual(replies.map(({ seq }) => seq));
});

it.each([
  ['findJobs', '256 posts', 300, 0],
  ['peekPending', '100 posts', 300, 0],
  ['peekPending', 'the largest reply', 12, 100_000],
  ['readThreads', 'the largest reply', 12, 100_000],
])('%s gives each pending post once and in order, beyond a page of %s', async (op, _limit, count, bytes) => {
  const { world, people, rest, ask } = await start({ batchSize: 1_000 });
  const [ann, ben] = people;
  const answers = world.postDirect(ann, ben);
  const replies = times(count, () => world.postDirect(ben, ann, { answers, ...(bytes > 0 && { bytes }) }));
  await rest();
  const thread = { ids: [answers.id], pending: true };
  const args = { findJobs: thread, peekPending: {}, readThreads: { ...thread, channel: replies[0].channel } }[op];
  const pages = [];
  for (let page = { after: 0, more: true }; page.more; pages.push(page.items.map(({ seq }) => seq)))
    page = await ask(ann, op, { ...args, after: page.after });
  expect(pages.filter((page) => page.length > 0).length).toBeGreaterThan(1);
  expect(pages.flat().filter((seq) => seq !== answers.seq)).toEqual(replies.map(({ seq }) => seq));
});

it('the orphans of a job that was cancelled before a crash are all removed by the check of the lowest', async () => {
  const { world, people, rest, ask, cancel } = await start();
  const [ann, ben, cat] = people;
  const root = world.postDirect(ann, ben);
  const child = world.postDirect(ben, cat, { parent: root });
  const grandchild = world.postDirect(cat, ann, { parent: child });
  const standing = async () => (await ask(ann, 'checkJobs', { jobs: [grandchild.key] })).standings;
  await rest();
  expect(await standing()).toEqual(['wanted']);
  await cancel(ann, [root]);
  await world.killDaemon();
  world.startDaemon();
  await wait(world, () => world.isServed);
  await rest();
  expect(await standing()).toEqual(['unwanted']);
  await rest();
  expect([child, grandchild].map((job) => job.isIn('entry', 'copy'))).toEqual([false, false]);
});

it('a leave removes and counts the parked posts of its channel, and a later join does not bring them back', async () => {
  const { world, people, rest, ask } = await start();
  const [ann, ben] = people;
  world.postOnChannel(ann, 'ops', []);
  const kept = world.postDirect(ann, ben);
  await rest();
  world.take(ben, 2);
  for (const copy of [...ben.inFlight]) world.park(ben, copy);
  await rest();
  world.leave(ben, 'ops');
  await rest();
  expect(world.story.at(-1)).toContain('{"left":true,"dropped":1}');
  world.join(ben, 'ops');
  await rest();
  expect((await ask(ben, 'listParked', {})).items.map(({ seq }) => seq)).toEqual([kept.seq]);
});
