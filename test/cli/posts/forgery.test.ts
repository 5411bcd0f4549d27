/** eve posts with any headers, subjects and bodies. Nothing changes for alice and bob. The tests build on each other. */
import { jetstream } from '@nats-io/jetstream';
import * as fc from 'fast-check';
import { beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { type Agent, type Message, textOf } from '../../../src/client/client.ts';
import { addAgent, type IssuedAgent } from '../../../src/manager/embed.ts';
import { readCreds } from '../../../src/services/credential.ts';
import { meshKeys } from '../../../src/services/local/keys/auth-store.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { withStorage } from '../../../src/services/storage/storage-connection.ts';
import { StoreLimit } from '../../../src/services/storage/store-limit.ts';
import { joinDurably } from '../../support/agents.ts';
import { bodyOf, forgeries, headWith, postRaw, type RawPost, subjectOf } from '../../support/forger.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { withStreams } from '../../support/outrun.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const SEED = Number(process.env.FC_SEED ?? 1);
const HISTORY = 20;
const POSTS_IN_A_ROUND = 200;
/** The broker stores it, but leaves it out of its counts and its index of subjects. */
const UNINDEXED = { channel: 'team.\x7f', body: '{}' };
const PATIENT = { waitMs: 60_000 };

const mesh = new RunningMesh(['--history', `${HISTORY}`], {}, { manager: true });
const workspace = { root: mesh.ws.root, space: 'main' };
const issued: Record<string, IssuedAgent> = {};
let alice: Agent;
let bob: Agent;
/** All that alice has posted on team.plan, and what of it bob has not read. */
const plans: string[] = [];
const unread: string[] = [];
let rounds = 0;

beforeAll(async () => {
  for (const name of ['alice', 'bob', 'eve']) {
    issued[name] = await addAgent(mesh.station, { name, read: ['team.>'], post: ['team.>'], direct: true });
  }
});
beforeEach(async () => {
  alice = await mesh.connect(issued.alice);
  bob = await mesh.connect(issued.bob);
  await joinDurably(bob, 'team.plan');
});

async function cotal(line: string, code = 0) {
  const ran = await mesh.ws.run(line.split(' '));
  expect(ran.code, ran.stdout + ran.stderr).toBe(code);
  return ran;
}

const evePosts = (posts: readonly RawPost[]) => postRaw(mesh.url, issued.eve.creds, posts);

/** Each round has other posts. They are not shrunk, because the store keeps them. */
async function eveForges(replyTo: string): Promise<void> {
  const seed = SEED * 100 + rounds++;
  return evePosts(await fc.sample(forgeries(replyTo), { seed, numRuns: POSTS_IN_A_ROUND, plugins: [fc.unbiased()] }));
}

const lineOf = (message: Message): string => `${message.from.id}: ${textOf(message)}`;
const isOfPair = ({ from }: Message): boolean => from.id !== 'local.eve';

async function alicePlans(): Promise<void> {
  const text = `plan ${plans.length}`;
  await alice.post({ channel: 'team.plan', text });
  plans.push(`local.alice: ${text}`);
  unread.push(`local.alice: ${text}`);
}

async function historyOfPair(): Promise<string[]> {
  const { items } = await bob.history('team.plan', { limit: 200 });
  return items
    .map(({ msg }) => msg)
    .filter(isOfPair)
    .map(lineOf);
}

/** A last post shows that bob has got all before it. */
async function expectPlans(): Promise<void> {
  await alicePlans();
  const got: string[] = [];
  for await (const post of bob.read({ idleMs: PATIENT.waitMs })) {
    await post.confirm();
    if (isOfPair(post.message) && textOf(post.message) !== 'well?') got.push(lineOf(post.message));
    if (got.at(-1) === plans.at(-1)) break;
  }
  expect(got).toEqual(unread.splice(0));
  await until(async () => (await historyOfPair()).length <= HISTORY, historyOfPair, PATIENT.waitMs);
  expect(await historyOfPair()).toEqual(plans.slice(-HISTORY));
}

const question = (id: string) => ({ to: 'bob', text: 'well?', id });

/** The question has no answer until bob gives one. */
async function expectOnlyBobAnswers(id: string): Promise<void> {
  expect((await alice.job({ to: 'bob', id })).reply).toBeUndefined();
  await bob.post({ to: 'alice', text: 'no', replyTo: id });
  expect(lineOf(await alice.ask(question(id), PATIENT))).toBe('local.bob: no');
}

/** Takes the posts that wait for the writer and never acknowledges them, as a daemon does that dies. */
async function takeAsDeadWriter(): Promise<void> {
  const keys = await meshKeys({ ...workspace, create: false });
  const connection = await connectAsAnybody({ url: mesh.url, keys: keys.space });
  const inbox = `${connection.options.inboxPrefix ?? '_INBOX'}.dead`;
  connection.subscribe(inbox);
  connection.publish('$JS.API.CONSUMER.MSG.NEXT.CHAT_main.fanout', '{"batch":1000,"no_wait":true}', { reply: inbox });
  const writer = await jetstream(connection).consumers.get('CHAT_main', 'fanout');
  const { state } = await withStreams(mesh.ws, mesh.url, (streams) => streams.info('CHAT_main'));
  await until(async () => (await writer.info()).delivered.stream_seq === state.last_seq, 'the posts are not taken');
  await connection.close();
}

it('--retain removes no new post because a later one claims to be old', async () => {
  await evePosts([{ channel: 'team.old', body: bodyOf('eve', 'team.old') }]);
  const cutOff = Date.now() + 2;
  await until(() => Date.now() > cutOff, 'the clock does not advance');
  await expectPlans();
  const head = headWith([['Nats-Time-Stamp', '2001-01-01T00:00:00Z']]);
  await evePosts(Array(10).fill({ channel: 'team.old', head, body: bodyOf('eve', 'team.old') }));

  const keys = await meshKeys({ ...workspace, create: false });
  const dial = (credential) => connectOnce({ url: mesh.url, name: 'test', credential });
  const aged = await withStorage({ keys, dial, timeoutMs: 30_000 }, async (broker) => {
    const limit = new StoreLimit(workspace);
    await until(async () => (await limit.measure(broker)).writer.posts === 0, 'the posts are not fanned out');
    const measured = await limit.measure(broker);
    return limit.age(broker, { ...measured, limits: { retainMs: 1 } }, cutOff + 1);
  });
  // The first post, and the one with which `postRaw` waits for it.
  expect(aged).toMatchObject({ count: 2, upTo: 2 });
});

it('two subjects in Latin-1 that look the same in JSON are two invalid posts, and trimming goes on', async () => {
  await evePosts(['team.m\xfcller', 'team.m\xf6ller'].map((channel) => ({ channel, body: '{}' })));
  for (let n = 0; n < HISTORY; n++) await alicePlans();
  await expectPlans();
  const { stdout } = await cotal('doctor', 1);
  expect(stdout.match(/^✗ \S+/gm)).toEqual(['✗ delivery.invalid']);
  expect(stdout).toContain(' 2 of local.eve (subject:');
});

it('a reply with bob’s subject in a header is not from bob', async () => {
  await alice.post(question('header'));
  const head = headWith([['Nats-Subject', subjectOf('bob', 'to.alice')]]);
  await evePosts([{ channel: 'to.alice', head, body: bodyOf('bob', 'to.alice', 'header') }]);
  await expectOnlyBobAnswers('header');
});

it('a carriage return in a subject stops neither the daemon nor a subscriber', async () => {
  // This connection does not recover by a reconnect, as those of bob and the daemon would.
  const subscriber = await connectOnce({ url: mesh.url, name: 'test', credential: readCreds(issued.bob.creds, 'bob') });
  onTestFinished(() => subscriber.close());
  const heard = subscriber.subscribe('cotal.main.chat.*.*.team.>');
  await subscriber.flush();
  await evePosts([
    { channel: 'team.a\rb', body: '{}' },
    { channel: 'team.plan', reply: 'a\rb', body: '{}' },
  ]);
  await until(() => heard.getReceived() === 2, 'the subscriber does not hear both posts', PATIENT.waitMs);
  await expectPlans();
});

it('posts on a wildcard have no valid post trimmed in their place', async () => {
  await evePosts([{ channel: 'team.kept', body: bodyOf('eve', 'team.kept') }]);
  for (const channel of ['team.*', 'team.>', 'team.>.a'])
    await evePosts(Array(2 * HISTORY).fill({ channel, body: '{}' }));
  for (let n = 0; n < HISTORY; n++) await alicePlans();
  await expectPlans();
  expect((await bob.history('team.kept')).items).toHaveLength(1);
});

it('arbitrary posts change nothing while a daemon runs, and across a trim', async () => {
  await alice.post(question('running'));
  const waiting = alice.ask(question('running'), PATIENT).then(lineOf, String);
  for (let round = 0; round < 3; round++) {
    await eveForges('running');
    await alicePlans();
  }
  await expectOnlyBobAnswers('running');
  expect(await waiting).toBe('local.bob: no');
  await expectPlans();
});

it('arbitrary posts change nothing without a daemon, and for the daemon that takes them over', async () => {
  await alice.post(question('away'));
  const waiting = alice.ask(question('away'), { waitMs: 120_000 }).then(lineOf, String);
  await cotal('down delivery');
  await evePosts(Array(300).fill(UNINDEXED));
  await eveForges('away');
  await alicePlans();
  await takeAsDeadWriter();
  await eveForges('away');
  await alicePlans();
  await cotal('up --detach');
  await expectOnlyBobAnswers('away');
  expect(await waiting).toBe('local.bob: no');
  await expectPlans();
});

it('arbitrary posts change nothing across a backup and a restart', async () => {
  await alice.post(question('restart'));
  await alicePlans();
  await eveForges('restart');
  await Promise.all([alice.close(), bob.close()]);
  await cotal('backup mesh.backup');
  await cotal('down');
  await cotal('up --detach');
  alice = await mesh.connect(issued.alice);
  bob = await mesh.connect(issued.bob);
  await expectOnlyBobAnswers('restart');
  await expectPlans();
});

it('the operator sees arbitrary posts as those of their sender, and a purge removes them and no others', async () => {
  await eveForges('purge');
  // They fill a whole file of the broker's store.
  await evePosts(Array(20).fill({ ...UNINDEXED, body: 'x'.repeat(1_000_000) }));
  // With more than 1,024 subjects, the end of a stream is proven by naming them, and these fill several requests.
  await evePosts(Array.from({ length: 1_100 }, (_, n) => ({ channel: `team.${'y'.repeat(2_500)}${n}`, body: '{}' })));
  await expectPlans();
  await cotal('channel list');
  const { stdout } = await cotal('doctor', 1);
  expect(stdout.match(/^[✗?] \S+/gm)).toEqual(['✗ delivery.invalid']);
  expect(stdout).not.toMatch(/local\.(alice|bob)/);

  await cotal('purge --sender eve --yes');
  const { state } = await withStreams(mesh.ws, mesh.url, (streams) =>
    streams.info('CHAT_main', { subjects_filter: '>' }),
  );
  const ofPair = Object.entries(state.subjects).filter(([subject]) => !subject.includes('.eve.'));
  expect(state.messages).toBe(ofPair.reduce((sum, [, count]) => sum + count, 0));
  const usage = await cotal('usage --by sender --json');
  expect(usage.stdout.match(/local\.\w+/g)?.sort()).toEqual(['local.alice', 'local.bob']);
  await expectPlans();
});
