/** `cotal work` with real commands. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { replyOf } from '../../../src/client/working/reply.ts';
import { untilHandedOff } from '../../support/agents.ts';
import { commandLinesIn } from '../../support/command-lines.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';
import { runs } from '../../support/workstation.ts';

reuseProcess();

const mesh = new RunningMesh();
const { ws } = mesh;
const cotal = commandLinesIn(ws);
const here = { cwd: ws.root };
const bounds = { maxHops: 8, earlier: 0, maxPayload: 2 ** 20 };
const read = (name: string): string =>
  existsSync(join(ws.root, name)) ? readFileSync(join(ws.root, name), 'utf8') : '';

/** A member of `team.<name>` to which these texts or requests were posted. */
async function member(name: string, ...posts: (string | object)[]) {
  const channel = `team.${name}`;
  const [agent, sender] = [await mesh.member(name, channel), await mesh.member(`to_${name}`)];
  const post = (each: string | object) =>
    sender.post({ channel, ...(typeof each === 'string' ? { text: each } : each) });
  for (const each of posts) await post(each);
  await untilHandedOff(agent, posts.length);
  const replies = async () =>
    (await sender.history(channel)).items.map(({ msg }) => msg).filter(({ from }) => from.id === agent.principal);
  return { agent, post, replies };
}

const words = (name: string, options: string, script: string) => [
  'work',
  '--as',
  name,
  '--json',
  ...options.split(' '),
  '--',
  'sh',
  '-c',
  script,
];

async function worked(name: string, options: string, script: string) {
  const { code, stdout, stderr } = await ws.run(words(name, options, script), here);
  expect(code, stderr).toBe(0);
  return stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

it('cotal work --reply posts the command’s stdout, and no post id or text is interpreted by a shell', async () => {
  const id = "-../$(touch x) 'é\0\n";
  const { agent, replies } = await member(
    'ann',
    { text: '$(touch x); grüß', id, contextId: 'c-1', parts: [{ kind: 'data', data: [1] }] },
    { text: 'long', id: 'x'.repeat(200_000) },
    'quiet',
  );
  const script = 'text=$(cat); [ "$text" = quiet ] || echo "$COTAL_FROM $COTAL_CHANNEL $COTAL_ID $COTAL_ATTEMPT $text"';
  await worked('ann', '--reply --limit 3', script);
  const [first, second, ...others] = await replies();
  expect(textOf(first)).toBe(
    'local.to_ann team.ann %2D..%2F%24%28touch%20x%29%20%27%C3%A9%00%0A 1 $(touch x); grüß\n{"kind":"data","data":[1]}\n',
  );
  expect(first).toMatchObject({ replyTo: id, contextId: 'c-1', hops: 1, mentions: ['to_ann'] });
  expect(textOf(second)).toMatch(/ sha256:[0-9a-f]{64} 1 long$/);
  expect([others, existsSync(join(ws.root, 'x'))]).toEqual([[], false]);
  await untilHandedOff(agent, 0);
});

it('cotal work gives its command the space, and the post’s sequence, hops and ids, with control characters encoded', async () => {
  const ids = { replyTo: 'q\0\n1', contextId: '\x1b[2J\tc' };
  const { agent } = await member('vars', { text: 'reply', ...ids, hops: 3 }, 'plain');
  const [first, second] = (await agent.history('team.vars')).items.map(({ seq }) => seq);
  const script = 'echo "$COTAL_SPACE,$COTAL_SEQ,$COTAL_HOPS,$COTAL_REPLY_TO,$COTAL_CONTEXT_ID" >> vars';
  // As in a worker that another worker has started.
  const env = { COTAL_HOPS: '9', COTAL_REPLY_TO: 'outer', COTAL_CONTEXT_ID: 'outer' };
  const { code, stderr } = await ws.run(words('vars', '--limit 2', script), { ...here, env });
  expect(code, stderr).toBe(0);
  expect(read('vars')).toBe(`main,${first},3,q%00%0A1,%1B%5B2J%09c\nmain,${second},0,,\n`);
});

it('cotal work parks a post after --attempts failed runs, and cotal parked can list, drop or retry it', async () => {
  const { agent } = await member('bea', 'flaky', 'broken', 'wrong', 'good');
  const script = `read text; echo $text >> bea; case $text in
    flaky) n=$(wc -l < bea); [ $n -gt 3 ] || exit 75; [ $n -gt 4 ];;
    broken) echo "no luck" >&2; exit 3;;
    wrong) exit 65;;
  esac`;
  const outcomes = await worked('bea', '--attempts 2 --backoff 1ms --limit 4', script);
  expect(read('bea')).toBe(`${'flaky\n'.repeat(5)}broken\nbroken\nwrong\ngood\n`);
  expect(outcomes.map(({ outcome, attempt }) => `${outcome} ${attempt}`)).toEqual([
    ...['deferred 1', 'deferred 1', 'deferred 1', 'failed 1', 'confirmed 2'],
    ...['failed 1', 'parked 2', 'parked 1', 'confirmed 1'],
  ]);

  const parked = outcomes.filter(({ outcome }) => outcome === 'parked');
  const [broken, wrong] = parked.map(({ seq }) => seq);
  expect((await ws.run(['parked'])).stdout.replace(/\d{4}-\S+Z/g, 'TIME').split('\n')).toEqual([
    ...[`local.bea team.bea #${broken} of local.to_bea: broken`, '  parked at TIME: exit code 3', '  │ no luck'],
    `  id ${parked[0].id}`,
    ...[
      `local.bea team.bea #${wrong} of local.to_bea: wrong`,
      '  parked at TIME: exit code 65',
      `  id ${parked[1].id}`,
      '',
    ],
  ]);
  expect((await ws.run(['parked', 'bea'])).stderr).toBe('');
  const { stdout, stderr } = await ws.run(['doctor']);
  expect(stdout).toMatch(/no posts are pending\n✗ delivery.parked +parked posts: 2 of local.bea\n/);
  expect(stderr).toContain(`"cotal parked --root ${ws.root}" shows why`);
  const typo = await ws.run(['parked', '--as', 'bea', '--drop', `${broken},999`]);
  expect([typo.code, typo.stderr]).toEqual([1, expect.stringContaining('local.bea has no parked post #999')]);
  await ws.run(['parked', '--as', 'bea', '--drop', `#${wrong}`]);
  expect((await ws.run(['parked', '--as', 'bea', '--retry', 'all'])).stdout).toBe(
    `✓ team.bea #${broken} is pending again\n`,
  );
  expect((await agent.take({ waitMs: 30_000 })).posts.map(({ seq }) => seq)).toEqual([broken]);
  expect((await agent.parked()).items).toEqual([]);
});

it('cotal parked shows the message and the user’s frames of a script and of a handler, and says once that there is more', async () => {
  const { agent } = await member('pia', 'script', 'handler');
  const script = join(ws.root, 'price.mjs');
  writeFileSync(script, 'const total = (order) => order.items.length;\ntotal({});\n');
  await ws.run(['work', '--as', 'pia', '--attempts', '1', '--limit', '1', '--', process.execPath, script], here);
  const handler = () => {
    throw new RangeError('no such price');
  };
  await agent.work(handler, { attempts: 1, limit: 1 });

  const { stdout, stderr } = await ws.run(['parked', 'pia']);
  expect(stdout.match(/(?<=│ ).*/g)).toEqual([
    "TypeError: Cannot read properties of undefined (reading 'length')",
    expect.stringMatching(/at total \(.*price\.mjs:1:\d+\)$/),
    expect.stringMatching(/at .*price\.mjs:2:1$/),
    'RangeError: no such price',
    expect.stringMatching(/at .*handler \(.*work\.test\.ts/),
  ]);
  expect(stderr).toMatch(/^• some lines [^\n]* --json [^\n]*\n$/);
  const json = await ws.run(['parked', 'pia', '--json']);
  expect(json).toMatchObject({ stdout: expect.stringContaining(`Node.js ${process.version}`), stderr: '' });
  await ws.run(['parked', 'pia', '--drop', 'all']);
});

it('cotal work --reply parks a post when the command’s output is endless, too large or not UTF-8', async () => {
  const { replies } = await member(
    'cid',
    'endless',
    'quotes',
    'binary',
    { text: 'far', hops: 2 },
    { text: 'near', hops: 1 },
  );
  const script = `read text; case $text in
    endless) yes;; quotes) yes '"' | head -c 900000;; binary) printf '\\377';; *) head -c 900000 /dev/zero | tr '\\0' x;;
  esac`;
  const outcomes = await worked('cid', '--reply --max-hops 2 --limit 5', script);
  expect(outcomes.map(({ outcome, reason }) => `${outcome}: ${reason}`)).toEqual([
    'parked: its output exceeds the 1000000 bytes of a reply',
    'parked: its output exceeds the 1000000 bytes of a reply',
    'parked: its output is not text in UTF-8; encode other bytes with base64',
    'parked: its reply would be hop 3 of at most 2',
    'confirmed: undefined',
  ]);
  expect((await replies()).map((reply) => [textOf(reply).length, reply.hops])).toEqual([[900_000, 2]]);
});

it('cotal warns inside a run whose space the workspace lacks', async () => {
  await member('sam');
  const post = 'post team.sam hello --as to_sam';
  const inRun = (space: string) => ({ COTAL_SEQ: '1', COTAL_SPACE: space });
  expect((await cotal(post, inRun('test'))).output).toMatch(
    /^✓.*^! this command uses the space main, but its worker is in test/ms,
  );
  for (const [line, variables] of [
    [post, inRun('main')],
    [`${post} --space main`, inRun('test')],
    [post, { COTAL_SPACE: 'test' }],
  ]) {
    expect(await cotal(line, variables)).toEqual({ code: 0, output: expect.stringMatching(/^✓[^!]*$/) });
  }
});

it('cotal work does not reply with output that exceeds the broker’s lowered max_payload', () => {
  const post = { channel: 'team.a', seq: 1, message: { id: 'q', ts: 1, from: { id: 'local.ann' } } };
  const reply = (bytes: number) =>
    replyOf(post, 'local.bob', { text: 'x'.repeat(bytes) }, { ...bounds, maxPayload: 65_536 });
  expect(reply(70_000)).toEqual({ unfit: 'its output exceeds the 61440 bytes of a reply' });
  expect(reply(60_000)).toMatchObject({ replyTo: 'q' });
});

it('cotal work parks a post once its thread has had --max-hops replies, counting all branches', async () => {
  const { replies } = await member(
    'ned',
    { text: 'question', id: 'q' },
    { text: 'one', id: 'a', replyTo: 'q', hops: 1 },
    { text: 'two', id: 'b', replyTo: 'q', hops: 1 },
    { text: 'three', replyTo: 'a', hops: 2 },
    { text: 'a further question', replyTo: 'b' },
  );
  const outcomes = await worked('ned', '--reply --max-hops 3 --limit 5', 'cat');
  expect(outcomes[3]).toMatchObject({ outcome: 'parked', reason: expect.stringContaining('led to 3 replies') });
  expect((await replies()).map(textOf)).toEqual(['question', 'one', 'two', 'a further question']);
});

it('cotal work --timeout ends the whole process group, and a child that keeps the pipes open delays nothing', async () => {
  const { replies } = await member('dan', 'hang', 'leave');
  const script = `read text; if [ $text = hang ]; then (trap '' TERM; exec sleep 600) & echo $! > dan; wait;
    else (while echo >&2; do sleep 1; done) & echo done; fi`;
  const outcomes = await worked('dan', '--reply --timeout 1s --grace 50ms --attempts 1 --limit 2', script);
  expect(outcomes).toMatchObject([{ outcome: 'parked', reason: 'no exit within 1000 ms' }, { outcome: 'confirmed' }]);
  expect(read('dan')).toMatch(/^\d+\n$/);
  await until(() => !runs(Number(read('dan'))), 'the child that ignores TERM runs');
  expect((await replies()).map(textOf)).toEqual(['done']);
});

it('stopping cotal work ends the command and gives the post back, even if the command then exits 0', async () => {
  const { agent } = await member('eve', 'first', 'second');
  const worker = ws.start(words('eve', '--input json', "trap 'exit 0' TERM; cat > eve; sleep 600 & wait"), here);
  await until(() => read('eve').endsWith('\n'), worker.stderr);
  worker.kill('SIGINT');
  expect(await worker.ended).toEqual({ code: 0, signal: null });
  const { posts } = await agent.take({ waitMs: 30_000 });
  expect(posts.map(({ message, attempt }) => `${textOf(message)} ${attempt}`)).toEqual(['first 2', 'second 1']);
  expect(JSON.parse(read('eve'))).toEqual({ ...posts[0]?.message, seq: posts[0]?.seq });
});

it('cotal work confirms a post whose reply is already in the history without running the command again', async () => {
  const { agent } = await member('fay', 'question');
  const { posts, giveBack } = await agent.take();
  await agent.post(replyOf(posts[0], agent.principal, { text: 'stored before a crash' }, bounds));
  await giveBack();
  expect(await worked('fay', '--reply --limit 1', 'touch fay')).toMatchObject([{ outcome: 'confirmed' }]);
  expect(existsSync(join(ws.root, 'fay'))).toBe(false);
});

it('cotal work does not retry a failed post after its agent has left the channel', async () => {
  const { agent } = await member('gus', 'secret');
  const script = 'echo run >> gus; while [ ! -e gus-left ]; do sleep 0.05; done; exit 75';
  const outcomes = worked('gus', '--backoff 1ms --limit 1', script);
  await until(() => read('gus') !== '', 'no run');
  await agent.leave('team.gus');
  writeFileSync(join(ws.root, 'gus-left'), '');
  expect(await outcomes).toMatchObject([{ outcome: 'deferred' }, { outcome: 'withdrawn' }]);
  expect(read('gus')).toBe('run\n');
});

it('cotal work pauses after three failing posts in a row, and the other posts stay pending', async () => {
  const { agent } = await member('hal', '1', '2', '3', '4');
  const worker = ws.start(words('hal', '--attempts 1 --pause 1h', 'cat >> hal; exit 1'), here);
  await ws.said(worker, '3 posts in a row have failed; pausing for 3600 s');
  const { posts } = await agent.take({ waitMs: 30_000 });
  expect([read('hal'), posts.map(({ message }) => textOf(message))]).toEqual(['1\n2\n3\n', ['4']]);
  worker.kill('SIGTERM');
  expect(await worker.ended).toEqual({ code: 0, signal: null });
});

it('cotal work refuses a command that does not exist or lacks "--" before it takes a post', async () => {
  const { agent } = await member('ida', 'kept');
  const missing = await ws.run(['work', '--as', 'ida', '--', 'cat -n'], here);
  expect([missing.code, missing.stderr]).toEqual([
    1,
    expect.stringContaining('cannot run "cat -n": it is not on PATH'),
  ]);
  const doubtful = await ws.run(['work', '--as', 'ida', 'cat', '--json'], here);
  expect([doubtful.code, doubtful.stderr]).toEqual([64, expect.stringContaining('after "--"')]);
  expect(await agent.deliveredCount()).toBe(0);
});

it('cotal work survives a restart of the mesh during a run, and replies once', async () => {
  const { post, replies } = await member('jon', 'before');
  const script = 'cat | tee -a jon; while [ ! -e jon-down ]; do sleep 0.05; done';
  const worker = ws.start(words('jon', '--reply --limit 2', script), here);
  await until(() => read('jon') !== '', worker.stderr);
  await ws.run(['down']);
  writeFileSync(join(ws.root, 'jon-down'), '');
  await ws.said(worker, 'waits: ');
  await ws.run(['up', '--detach', '--port', new URL(mesh.url).port]);
  await until(() => post({ text: 'after', id: 'after' }).catch(() => false), 'the sender is not back');
  expect(await worker.ended).toEqual({ code: 0, signal: null });
  expect([read('jon'), (await replies()).map(textOf)]).toEqual(['before\nafter\n', ['before', 'after']]);
});

it('parked posts are restored from a backup, and removed when their agent is retired or loses read permission', async () => {
  const [kim, lee] = [await member('kim', 'kept'), await member('lee', 'secret')];
  const max = await member('max', 'retired');
  for (const { agent } of [kim, lee, max]) await (await agent.take()).posts[0]?.park('failed');
  const succeed = async (line: string, variables = {}) =>
    expect(await cotal(line, variables)).toMatchObject({ code: 0 });
  const up = async () =>
    expect(await ws.run(['up', '--detach', '--port', new URL(mesh.url).port])).toMatchObject({ code: 0 });
  await succeed('backup ../main.backup');
  await succeed('down');
  rmSync(join(ws.root, '.cotal'), { recursive: true });
  await succeed('restore ../main.backup');
  await up();
  await succeed('agent retire max');
  await succeed('down delivery');
  await succeed('agent grant lee --read other', { COTAL_MANAGER_COMMAND_WAIT_MS: '500' });
  await up();
  const parked = async () => /parked posts: .*/.exec((await ws.run(['doctor'])).stdout)?.[0];
  await until(async () => !/lee|max/.test((await parked()) ?? 'lee'), parked);
  const listed = await ws.run(['parked', '--as', 'kim', '--json']);
  expect(listed.json()).toMatchObject({ member: 'local.kim', reason: 'failed', msg: { parts: [{ text: 'kept' }] } });
});
