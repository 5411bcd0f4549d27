/** The commands of an agent's day. Longer than 300 lines: all of them use one mesh. */
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { connectAsAccount } from '../../support/agents.ts';
import { type Cotal, cotalOf, type Ran } from '../../support/cli.ts';
import { type InProcess, startInProcess } from '../../support/delivery/daemon.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until as untilIn } from '../../support/until.ts';

reuseProcess();

/** A command is a process, and one takes seconds on a busy machine. */
const until: typeof untilIn = (condition, diagnostics) => untilIn(condition, diagnostics, 90_000);

let mesh: Mesh;
let cotal: Cotal;
let daemon: InProcess | undefined;

beforeAll(async () => {
  mesh = await startMesh();
  cotal = cotalOf(mesh);
  for (const name of ['alice', 'bob', 'carol']) {
    const added = await cotal.run('agent', 'add', name, '--read', 'team.>', '--post', 'team.>');
    expect(added.stderr).toBe('');
  }
});
afterEach(async () => {
  await cotal?.dispose();
  await daemon?.stop();
  daemon = undefined;
});
afterAll(async () => {
  await cotal?.dispose();
  await mesh?.dispose();
});

const serve = async () => {
  daemon = await startInProcess(mesh);
};
/** Runs a command with --json that must end with this code. */
async function ran(code: number, ...args: string[]): Promise<Ran> {
  const done = await cotal.run(...args, '--json');
  expect(`${done.code} ${done.stderr}`).toMatch(new RegExp(`^${code} `));
  return done;
}
const errorOf = (done: Ran) => done.last<{ error: { code: string; message: string } }>().error;
const read = async (...args: string[]) => (await ran(0, 'inbox', '--confirm', ...args)).json<Record<string, unknown>>();
const textsOf = (posts: Record<string, unknown>[]) => posts.map(({ parts }) => (parts as { text: string }[])[0]?.text);

async function bobListens(channel: string): Promise<void> {
  const away = async () => (await ran(0, 'members', channel)).last<{ away: string[] }>().away;
  await until(async () => !(await away()).includes('local.bob'), away);
}

describe('commands without a daemon', () => {
  it('without a daemon, cotal join reports a durable join, cotal post a queued post, and cotal pending an unknown count', async () => {
    const joined = await ran(0, 'join', 'team.cold', '--as', 'bob');
    expect(joined.last()).toMatchObject({
      channel: 'team.cold',
      member: 'local.bob',
      state: 'durable',
      generation: 1,
    });
    expect(joined.stderr).toContain('its lease is missing');
    const posted = await ran(0, 'post', 'team.cold', 'too early', '--as', 'alice');
    expect(posted.last()).toMatchObject({ duplicate: false, delivery: 'queued' });
    const pending = await ran(1, 'pending', 'bob');
    expect(pending.last()).toMatchObject({
      member: 'local.bob',
      pending: null,
      reason: expect.stringContaining('no delivery daemon'),
    });
    expect((await ran(1, 'pending')).last()).toMatchObject({ member: null, pending: null });
    const history = await ran(1, 'channel', 'history', 'team.cold', '--as', 'bob');
    expect(errorOf(history).code).toBe('rail.silent');
    const set = await ran(0, 'channel', 'set', 'team.later', '--class', 'live');
    expect(set.last()).toMatchObject({ channel: 'team.later', class: 'live', seen: false });
  });

  it('a daemon knows a join that was made in its absence, and ends it at a leave', async () => {
    await ran(0, 'join', 'team.lazy', '--as', 'carol');
    await serve();
    expect((await ran(0, 'members', 'team.lazy')).last()).toMatchObject({ durable: ['local.carol'], live: [] });
    expect(textsOf(await read('--as', 'bob', '--wait', '30000'))).toEqual(['too early']);
    await ran(0, 'leave', 'team.lazy', '--as', 'carol');
    // It was left: nothing joins it again.
    await read('--as', 'carol');
    expect((await ran(0, 'members', 'team.lazy')).last()).toMatchObject({ durable: [], live: [] });
  });
});

describe('commands with a daemon', () => {
  it('after cotal join and post, inbox prints the post once and confirms it', async () => {
    await serve();
    expect((await ran(0, 'join', 'team.one', '--as', 'bob')).last()).toMatchObject({ state: 'durable', generation: 1 });
    const posted = (
      await ran(0, 'post', 'team.one', 'hello', '--as', 'alice', '--id', 'h1', '--mention', 'Bob,carol')
    ).last();
    expect(posted).toMatchObject({ duplicate: false, id: 'h1', delivery: 'durable' });
    expect((await ran(0, 'post', 'team.one', 'hello', '--as', 'alice', '--id', 'h1')).last()).toMatchObject({
      duplicate: true,
      seq: posted.seq,
    });
    const posts = await read('--as', 'bob', '--wait', '30000');
    expect(posts).toMatchObject([
      {
        id: 'h1',
        channel: 'team.one',
        seq: posted.seq,
        durable: true,
        from: { id: 'local.alice', name: 'alice' },
        mentions: ['bob', 'carol'],
        parts: [{ kind: 'text', text: 'hello' }],
      },
    ]);
    expect(await read('--as', 'bob')).toEqual([]);
  });

  it('cotal pending counts unconfirmed posts, and inbox prints them until confirmed, at most --limit at a time', async () => {
    await serve();
    await ran(0, 'join', 'team.two', '--as', 'bob');
    for (const text of ['1', '2', '3']) await ran(0, 'post', 'team.two', text, '--as', 'alice');
    const pending = async () => (await ran(0, 'pending', 'bob')).last();
    await until(async () => (await pending()).handedOff === 3, pending);
    expect(await pending()).toMatchObject({
      member: 'local.bob',
      pending: 3,
      givenUp: 0,
      oldestAgeMs: expect.any(Number),
    });
    expect((await ran(0, 'pending')).json()).toMatchObject([{ member: 'local.bob', pending: 3 }]);
    expect(textsOf(await read('--as', 'bob', '--no-confirm'))).toEqual(['1', '2', '3']);
    expect(textsOf(await read('--as', 'bob', '--limit', '1'))).toEqual(['1']);
    const [next] = await read('--as', 'bob', '--limit', '1', '--no-confirm');
    expect(next).toMatchObject({ parts: [{ text: '2' }] });
    expect(textsOf(await read('--as', 'bob'))).toEqual(['2', '3']);
    await until(async () => (await pending()).pending === 0, pending);
  });

  it('cotal inbox returns without waiting for the daemon to delete the entries of confirmed posts', async () => {
    daemon = await startInProcess(mesh, { COTAL_DELIVERY_REMOVAL_DELAY_MS: '600000' });
    const { tally } = daemon.daemon;
    await ran(0, 'join', 'team.single', '--as', 'carol');
    for (const text of ['1', '2', '3']) await ran(0, 'post', 'team.single', text, '--as', 'alice');
    const pending = async () => (await ran(0, 'pending', 'carol')).last();
    await until(async () => (await pending()).handedOff === 3, pending);
    /** Reads one, and answers how many requests to the daemon that took. */
    const readOne = async (text: string) => {
      const before = tally.get('rails.requests', 'delivery');
      expect(textsOf(await read('--as', 'carol', '--limit', '1'))).toEqual([text]);
      return tally.get('rails.requests', 'delivery') - before;
    };
    // Two requests, and those that announce, report and end the read. A wait for the removal would make twenty more.
    expect(Math.max(await readOne('1'), await readOne('2'))).toBeLessThan(12);
    await ran(0, 'leave', 'team.single', '--as', 'carol');
  });

  it('cotal leave drops the pending posts of the channel, and history still has them', async () => {
    await serve();
    await ran(0, 'join', 'team.three', '--as', 'bob');
    await ran(0, 'post', 'team.three', 'gone', '--as', 'alice');
    await until(async () => (await ran(0, 'pending', 'bob')).last().pending === 1, 'nothing is owed');
    expect((await ran(0, 'leave', 'team.three', '--as', 'bob')).last()).toEqual({
      channel: 'team.three',
      member: 'local.bob',
      left: true,
      dropped: 1,
    });
    expect(await read('--as', 'bob')).toEqual([]);
    const history = await ran(0, 'channel', 'history', 'team.three', '--as', 'bob');
    expect(textsOf(history.json())).toEqual(['gone']);
  });

  it('cotal leave says "not a member" to an agent that has not joined, but not after a durable or a live join', async () => {
    await serve();
    const nothing = { channel: 'team.never', member: 'local.bob', left: true, dropped: 0, already: true };
    expect((await ran(0, 'leave', 'team.never', '--as', 'bob')).last()).toEqual(nothing);
    const told = await cotal.run('leave', 'team.never', '--as', 'bob');
    expect(told.stdout).toBe('local.bob is not a member of team.never: nothing to leave');
    await ran(0, 'join', 'team.never', '--as', 'bob');
    expect((await ran(0, 'leave', 'team.never', '--as', 'bob')).last()).not.toHaveProperty('already');
    expect((await ran(0, 'leave', 'team.never', '--as', 'bob')).last()).toEqual(nothing);
    await ran(0, 'channel', 'set', 'team.never', '--class', 'live');
    await ran(0, 'join', 'team.never', '--as', 'bob');
    expect((await ran(0, 'leave', 'team.never', '--as', 'bob')).last()).not.toHaveProperty('already');
  });

  it('an agent that is added under the name of a retired one is a member of nothing', async () => {
    await serve();
    await ran(0, 'agent', 'add', 'gina', '--read', 'team.>');
    await ran(0, 'join', 'team.old', '--as', 'gina');
    await ran(0, 'agent', 'retire', 'gina');
    await ran(0, 'agent', 'add', 'gina', '--read', 'team.>');
    expect(await read('--as', 'gina')).toEqual([]);
    expect((await ran(0, 'members', 'team.old')).last()).toMatchObject({ durable: [], live: [] });
  });

  it('cotal members lists durable members apart from agents that only subscribe live', async () => {
    await serve();
    await ran(0, 'join', 'team.who', '--as', 'bob');
    const raw = await Promise.all(
      ['dora', 'emil', 'fred'].map(async (name) => {
        const added = await mesh.addAgent({ name, read: ['team.>'] });
        const connection = await mesh.connect(added.credential);
        // One by a pattern: that is subscribed too.
        connection.subscribe(`cotal.main.chat.*.*.${name === 'fred' ? 'team.>' : 'team.who'}`);
        await connection.flush();
        return connection;
      }),
    );
    expect((await ran(0, 'members', 'team.who')).last()).toEqual({
      channel: 'team.who',
      class: 'durable',
      durable: ['local.bob'],
      barred: [],
      mayRead: expect.arrayContaining(['local.dora']),
      live: ['local.dora', 'local.emil', 'local.fred'],
      pending: [],
      away: ['local.bob'],
      readers: [expect.objectContaining({ member: 'local.bob' })],
    });
    await Promise.all(raw.map((connection) => connection.close()));
  });

  it('cotal channel set --description leaves a channel with the class that it inherits', async () => {
    await serve();
    const described = await ran(0, 'channel', 'set', 'team.described', '--description', 'plans');
    expect(described.last()).toMatchObject({ class: 'durable', seen: true });
    const listed = (await ran(0, 'channel', 'list')).json();
    expect(listed).toContainEqual(
      expect.objectContaining({ channel: 'team.described', own: false, description: 'plans' }),
    );
    await ran(64, 'channel', 'set', 'team.described');
  });

  it('cotal channel set switches a channel between live and durable, and reports that the daemon has seen the change', async () => {
    await serve();
    expect(
      (await ran(0, 'channel', 'set', 'team.quiet', '--class', 'live', '--description', 'noise')).last(),
    ).toMatchObject({
      channel: 'team.quiet',
      class: 'live',
      seen: true,
    });
    expect((await ran(0, 'join', 'team.quiet', '--as', 'bob')).last()).toMatchObject({ state: 'live' });
    expect((await ran(0, 'post', 'team.quiet', 'x', '--as', 'alice')).last()).toMatchObject({ delivery: 'live' });
    const listed = (await ran(0, 'channel', 'list')).json();
    expect(listed[0]).toEqual({ channel: '=defaults', class: 'durable', own: false });
    expect(listed).toContainEqual({
      channel: 'team.quiet',
      class: 'live',
      own: true,
      posts: 1,
      members: 0,
      description: 'noise',
    });
    expect((await ran(0, 'channel', 'set', 'team.quiet', '--class', 'durable')).last()).toMatchObject({ seen: true });
    expect((await ran(0, 'channel', 'list')).json()).toContainEqual({
      channel: 'team.quiet',
      class: 'durable',
      own: true,
      posts: 1,
      members: 0,
      description: 'noise',
    });
  });

  it('cotal inbox --follow prints and confirms arriving posts, and exits 0 on SIGTERM', async () => {
    await serve();
    await ran(0, 'join', 'team.follow', '--as', 'bob');
    await ran(0, 'channel', 'set', 'team.loud', '--class', 'live');
    const following = cotal.start('inbox', '--confirm', '--as', 'bob', '--follow', '--json');
    await bobListens('team.follow');
    // Joined by another command: the one that stays follows.
    await ran(0, 'join', 'team.loud', '--as', 'bob');
    const posts = () => following.lines.map((line) => JSON.parse(line) as Record<string, unknown>);
    const members = async () => (await ran(0, 'members', 'team.loud')).last<{ live: string[] }>().live;
    await until(async () => (await members()).includes('local.bob'), members);
    const { seq } = (await ran(0, 'post', 'team.follow', 'durable', '--as', 'alice')).last();
    await ran(0, 'post', 'team.loud', 'live', '--as', 'alice');
    await until(() => posts().length >= 2, posts);
    expect(posts().find(({ channel }) => channel === 'team.follow')).toMatchObject({ durable: true, seq });
    expect(posts().find(({ channel }) => channel === 'team.loud')).toMatchObject({ durable: false, seq: null });
    following.child.kill('SIGTERM');
    expect((await following.ended).code).toBe(0);
    expect(await read('--as', 'bob')).toEqual([]);
  });

  it('cotal inbox --follow leaves a post unconfirmed when its stdout is closed', async () => {
    await serve();
    await ran(0, 'join', 'team.pipe', '--as', 'bob');
    const following = cotal.start('inbox', '--confirm', '--as', 'bob', '--follow', '--json');
    await bobListens('team.pipe');
    following.child.stdout?.destroy();
    await ran(0, 'post', 'team.pipe', 'unread', '--as', 'alice');
    expect((await following.ended).code).toBe(0);
    expect(textsOf(await read('--as', 'bob'))).toEqual(['unread']);
  });

  it('cotal inbox --wait waits for a post, and exits as soon as one arrives', async () => {
    await serve();
    await ran(0, 'join', 'team.wait', '--as', 'bob');
    const waiting = cotal.start('inbox', '--confirm', '--as', 'bob', '--wait', '60000', '--json');
    const { consumers } = await jetstreamManager(await connectAsAccount(mesh));
    const isPulling = ({ name, num_waiting }) => name.startsWith('dlv_local-bob-') && num_waiting > 0;
    await until(async () => (await consumers.list('DLV_main').next()).some(isPulling), 'bob does not pull');
    await ran(0, 'post', 'team.wait', 'at last', '--as', 'alice');
    const done = await waiting.ended;
    expect([done.code, textsOf(done.json())]).toEqual([0, ['at last']]);
  });
});

describe('commands given bad input', () => {
  it('cotal join, post and history on a forbidden channel exit 1, and name what was denied', async () => {
    await serve();
    expect(errorOf(await ran(1, 'join', 'other', '--as', 'bob')).code).toBe('join.refused');
    const post = errorOf(await ran(1, 'post', 'other', 'x', '--as', 'bob'));
    expect(post.code).toBe('post.denied');
    expect(post.message).toContain('cotal.main.chat.local.bob.other');
    expect(errorOf(await ran(1, 'channel', 'history', 'other', '--as', 'bob')).message).toContain('may not read');
  });

  it('cotal join, post, inbox and channel exit 64 with a specific error code for bad input', async () => {
    for (const [args, code] of [
      [['join', 'team.*', '--as', 'bob'], 'name.channel.wildcard'],
      [['join', 'team..x', '--as', 'bob'], 'name.channel'],
      [['post', 'team.>', 'x', '--as', 'bob'], 'name.channel.wildcard'],
      [['post', 'team.x', '', '--as', 'bob'], 'post.malformed'],
      [['inbox', '--confirm', '--as', 'bob', '--limit', '0'], 'number.positive'],
      [['inbox', '--confirm', '--as', 'bob', '--limit', '1.5'], 'number.positive'],
      [['inbox', '--confirm', '--as', 'bob', '--wait', '-1'], 'number.positive'],
      [['inbox', '--confirm', '--as', 'b.o.b'], 'name.principal'],
      [['channel', 'set', 'team.x', '--class', 'loud'], 'flag.word'],
      [['channel', 'history', 'team.x', '--as', 'bob', '--limit', '201'], 'number.positive'],
      [['join', 'team.x'], 'cli.usage'],
      [['inbox', '--confirm', '--as', 'bob', '--frob'], 'cli.usage'],
    ] as const) {
      const done = await cotal.run(...args, '--json');
      expect([args.join(' '), done.code, errorOf(done).code]).toEqual([args.join(' '), 64, code]);
    }
  });

  it('cotal inbox and pending exit 1 for an unknown agent, and inbox names the missing credential file', async () => {
    const done = await ran(1, 'inbox', '--confirm', '--as', 'nobody');
    expect(errorOf(done).code).toBe('agent.no-credential');
    expect(errorOf(done).message).toContain('local.nobody.creds');
    await serve();
    expect(errorOf(await ran(1, 'pending', 'nobody')).code).toBe('rail.refused');
  });

  it('cotal inbox prints plain text without --json, and strips terminal control sequences', async () => {
    await serve();
    await ran(0, 'join', 'team.text', '--as', 'bob');
    await ran(0, 'post', 'team.text', 'red \u001b[31malert\u001b[0m\u0007', '--as', 'alice');
    const done = await cotal.run('inbox', '--confirm', '--as', 'bob', '--wait', '5000');
    expect(done.stdout).toMatch(/^team\.text #\d+ local\.alice: red alert�$/);
    // What was confirmed is pending until the daemon has removed it.
    const pending = async () => (await ran(0, 'pending', 'bob', '--json')).last<{ pending: number }>().pending;
    await until(async () => (await pending()) === 0, 'it is pending');
    expect((await cotal.run('inbox', '--confirm', '--as', 'bob')).stdout).toBe('no new posts');
  });
});
