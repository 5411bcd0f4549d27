/** A person sees the questions that await her, and answers each of them once, without typing an id. */
import { execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { COTAL } from '../../support/cli.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { endless, hasOutcome, hasPending, passTo, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';
import { approvedBy, isWaiting, questionsOf, SUSPEND } from '../../support/waiting-jobs.ts';

reuseProcess();
const HISTORY = 20;
/** Without a periodic survey, the daemon keeps the rows of a cancelled job's children. */
const mesh = new RunningMesh(['--history', `${HISTORY}`], { COTAL_DELIVERY_SURVEY_MS: '3600000' });
const { ws } = mesh;
const { team, tree, startWorker } = teamsOn(mesh);
const { application } = applicationsOf(mesh);
const as = (agent, ...words: string[]) => ws.run([...words, '--as', agent.name]);
const STAYS_PENDING = /the job stays pending.*: (cotal job child-\w+ --to \w+ .*--cancel.*)/;
const refused = (text) => ({ code: 1, stdout: '', stderr: expect.stringMatching(text) });

/** A release that asks ann about each job. `ask` sends jobs, and returns once they wait. */
async function releases(handlerFor = (ann, _bob) => approvedBy(ann)) {
  const [ci, release, ann, bob] = await team('ci', 'release', 'ann', 'bob');
  const stop = release.serve(handlerFor(ann, bob));
  const job = (text: string) => ({ to: release.name, id: `${text}-${ci.name}` });
  const ask = async (...texts: string[]) => {
    for (const text of texts) {
      await ci.post({ ...job(text), text });
      await isWaiting(ci, job(text));
    }
  };
  const question = async (text: string) => (await questionsOf(ann)).findLast((each) => textOf(each) === text);
  const reply = (text: string, id: string) => as(ann, 'post', '--to', release.name, text, '--reply-to', id);
  const result = async (text: string) => textOf(await ci.ask(job(text)));
  return { ci, release, ann, bob, stop, job, ask, question, reply, result };
}

const thenBob = (ann, bob) => async (job) => {
  const first = await approvedBy(ann)(job);
  return `${first}, ${textOf(await job.ask({ to: bob.name, text: 'you too?' }, SUSPEND))}`;
};

async function listed(name: string) {
  const { code, stdout, stderr } = await ws.run(['answer', '--as', name, '--json']);
  expect(code, stderr).toBe(0);
  return stdout.split('\n').flatMap((line) => (line ? textOf(JSON.parse(line)) : []));
}

const confirmAll = async (agent) => agent.confirmAddressed((await agent.addressed()).items);
const sentBy = async ({ principal }, recipient) =>
  (await recipient.history(`to.${recipient.name}`, { from: principal })).items.map(({ msg }) => textOf(msg));

/** Pushes the sender's earlier posts to this agent out of the history. */
async function trim(sender, { name }) {
  for (let n = 0; n < HISTORY; n++) await sender.post({ to: name, text: 'more', replyTo: 'nothing' });
}

/** Runs a command, by default `cotal answer`, in a pseudo-terminal. */
function inTerminal({ name }, command = `${COTAL} answer --as ${name}`) {
  const env = { ...process.env, COTAL_HOME: ws.home, SHELL: '/bin/sh', TERM: 'xterm', HISTFILE: '/dev/null' };
  const child = spawn('script', ['-qfec', command, '/dev/null'], { cwd: ws.root, env });
  onTestFinished(() => void child.kill('SIGKILL'));
  let [screen, seenTo] = ['', 0];
  child.stdout.on('data', (bytes) => {
    screen += bytes;
  });
  const closed = once(child, 'close');
  /** Waits until one of the texts follows what was awaited last, and returns all that is new up to its end. */
  const shows = async (...texts: string[]) => {
    const [upToText] = await until(
      () => new RegExp(`^.*?(${texts.map(RegExp.escape).join('|')})`, 's').exec(screen.slice(seenTo)),
      () => screen,
      90_000,
    );
    seenTo += upToText.length;
    return stripVTControlCharacters(upToText);
  };
  return {
    type: (keys: string) => child.stdin.write(keys),
    shows,
    asks: async (text: string) => (await shows(`: ${text}\r\n`)) + (await shows('answer: ')),
    ended: async () => ({ code: (await closed)[0], screen }),
  };
}

describe('the list', () => {
  it('has what is open, read or not, and nothing that is answered or cancelled; an exported file is enough', async () => {
    const { ci, ann, job, ask, question } = await releases();
    const plain = (text: string) => ci.ask({ to: ann.name, id: text, text }, { waitMs: 0 }).catch(() => {});
    await ask('read', 'read-answered', 'read-cancelled');
    await plain('read-plain');
    await hasPending(ann, 4);
    await confirmAll(ann);
    await ask('unread', 'unread-answered', 'unread-cancelled');
    for (const text of ['plain', 'plain-answered', 'plain-cancelled']) await plain(text);
    await ci.post({ to: ann.name, text: 'no question' });
    for (const kind of ['read', 'unread']) {
      await ann.reply(await question(`${kind}-answered`), { text: 'yes' });
      await ci.cancel(job(`${kind}-cancelled`));
    }
    await ann.post({ to: ci.name, replyTo: 'plain-answered', text: 'yes' });
    await ci.cancel({ to: ann.name, id: 'plain-cancelled' });

    const file = join(ws.folder, `${ann.name}.creds`);
    await ws.run(['agent', 'export', ann.name, '--out', file]);
    const { code, stdout } = await ws.run(['answer', '--as', file], { cwd: ws.folder });
    expect([code, stdout.match(/[\w-]+$/gm)]).toEqual([0, ['read', 'unread', 'plain']]);
    expect(await listed(ann.name)).toEqual(['read', 'unread', 'plain']);
  });

  it('says that it only lists if an answer is piped in', async () => {
    const { release, ann, ask } = await releases();
    await ask('v1');
    const piped = (flags: string) => ws.shell(`echo yes | ${COTAL} answer --as ${ann.name} ${flags}`);
    expect(await piped('')).toMatchObject({ code: 0, stderr: expect.stringContaining('only lists') });
    expect(await piped('--json')).toMatchObject({ code: 0, stderr: '' });
    expect(await sentBy(ann, release)).toEqual([]);
  });

  it('has more questions than fit on a page', async () => {
    const [ci, ann] = await team('ci', 'ann');
    const askers = await team(...Array.from({ length: 11 }, (_, n) => `asker${n}x`));
    for (const asker of askers) {
      const texts = Array.from({ length: HISTORY }, (_, n) => `${asker.name} ${n}`);
      asker.serve((job) => Promise.all(texts.map((text) => job.ask({ to: ann.name, text }))).then(() => {}));
      await ci.post({ to: asker.name, text: 'go' });
    }
    await hasPending(ann, 220);
    const pending = await listed(ann.name);
    for (const _ of [1, 2, 3]) await confirmAll(ann);
    await hasPending(ann, 0);
    expect([new Set(pending).size, await listed(ann.name)]).toEqual([220, pending]);
  });

  it('leaves out an orphan further down, and the questions of a retired agent', async () => {
    const { ci, release, ann, ask } = await releases();
    const [planner] = await team('planner');
    planner.serve(passTo(release));
    await ci.post({ to: planner.name, id: 'plan', text: 'nested' });
    await hasPending(ann, 1);
    await ask('own');
    await confirmAll(ann);
    expect(await listed(ann.name)).toEqual(['nested', 'own']);
    await ci.cancel({ to: planner.name, id: 'plan' });
    expect(await listed(ann.name)).toEqual(['own']);
    await release.close();
    expect(await ws.run(['agent', 'retire', release.name])).toMatchObject({ code: 0 });
    expect(await listed(ann.name)).toEqual([]);
  });

  it('shows no text that her grant no longer covers', async () => {
    const { ann, ask } = await releases();
    await ask('secret');
    await confirmAll(ann);
    expect(await ws.run(['agent', 'grant', ann.name, '--no-direct'])).toMatchObject({ code: 0 });
    expect(await as(ann, 'answer')).toMatchObject({ code: 0, stdout: 'no question awaits your answer\n' });
  });

  it('of "cotal job --to" does not say that there is nothing while a job waits for her', async () => {
    const { ci, ann, job, ask } = await releases();
    await ask('v1');
    await confirmAll(ann);
    const list = () => ws.run(['job', '--to', ann.name]);
    expect(await list()).toMatchObject({ code: 0, stdout: '', stderr: expect.stringContaining('"cotal answer"') });
    await ci.cancel(job('v1'));
    expect(await list()).toMatchObject({ stdout: expect.stringContaining('no job is pending'), stderr: '' });
  });
});

describe('in a terminal', () => {
  it('she answers, passes on and ends, and what she has answered is confirmed', async () => {
    const { ci, ann, ask, result } = await releases();
    await ask('v1');
    await confirmAll(ann);
    await ask('v2', 'v3');
    const asking = ci.ask({ to: ann.name, text: 'lunch?' });
    await hasPending(ann, 3);
    await ask('v4', 'v5');
    const terminal = inTerminal(ann);
    const keys = { v1: 'yes\r', v2: '\r', v3: ' not today \r', 'lunch?': 'soup\r', v4: 'ye\x04\x15\x04' };
    for (const [text, typed] of Object.entries(keys)) {
      await terminal.asks(text);
      terminal.type(typed);
    }
    expect(await terminal.ended()).toMatchObject({ code: 0, screen: expect.not.stringContaining('v5') });
    expect([await result('v1'), await result('v3'), textOf(await asking)]).toEqual([
      'v1: yes',
      'v3: not today',
      'soup',
    ]);
    expect((await ann.peek()).items.map(({ msg }) => textOf(msg))).toEqual(['v2', 'v4', 'v5']);
  });

  it('what is typed ahead answers nothing, and a paste of several lines is asked again', async () => {
    const { release, ann, ask } = await releases();
    await ask('v1', 'v2');
    const terminal = inTerminal(ann);
    terminal.type('early\rhalf');
    await terminal.asks('v1');
    // The terminal passes on 4 KiB at a time.
    const long = `yes\r${'but only after the backup\r'.repeat(280)}`;
    for (const paste of ['yes\rbut later\r', 'yes\n\né', '\ryes\r', '\x1b[200~yes\rbut later\x1b[201~', long]) {
      terminal.type(paste);
      expect(await terminal.asks('v1')).toContain('nothing was sent: an answer is one line');
    }
    terminal.type('\x1b[200~one\r\n \t\r\x1b[201~');
    await terminal.asks('v2');
    terminal.type('two\r');
    expect(await terminal.ended()).toMatchObject({ code: 0 });
    expect(await sentBy(ann, release)).toEqual(['one', 'two']);
  });

  it.each([
    ['Ctrl-D just after a line sends it, and ends', 'yes\r\x04', 0, ['yes']],
    ['Ctrl-C just after a line ends without sending it', 'yes\r\x03', 1, []],
    ['Ctrl-D after a paste ends, and the shell gets none of it', `yes\r\x04${'no\r'.repeat(2_500)}`, 1, []],
  ])('%s', async (_, keys, code, sent) => {
    const { release, ann, ask } = await releases();
    await ask('v1');
    const terminal = inTerminal(ann, `${COTAL} answer --as ${ann.name}; echo "exit $?"; read line; echo "got $line."`);
    await terminal.asks('v1');
    await ask('later');
    terminal.type(keys);
    expect(await terminal.shows(`exit ${code}`)).not.toContain('later');
    terminal.type('next\r');
    await terminal.shows('got next.');
    expect(await sentBy(ann, release)).toEqual(sent);
  });

  it.each([
    ['the command', COTAL],
    ['a wrapper of the command', `${process.execPath} ${COTAL}`],
  ])('the prompt goes on after Ctrl-Z and fg of %s', async (_, cotal) => {
    const { ann, ask, result } = await releases();
    await ask('v1');
    const terminal = inTerminal(ann, 'bash --norc -i');
    terminal.type(`${cotal} answer --as ${ann.name}\r`);
    await terminal.asks('v1');
    terminal.type('ye\x1a');
    await terminal.shows('Stopped');
    terminal.type('fg\r');
    await terminal.shows('answer: ye');
    terminal.type('s\r');
    await terminal.shows('sent to');
    expect(await result('v1')).toBe('v1: yes');
  });

  it('goes on with a question that has come meanwhile, but not with one that she has passed on', async () => {
    const { release, ann, ask } = await releases();
    await ask('v1');
    const terminal = inTerminal(ann);
    await terminal.asks('v1');
    await ask('v2');
    await hasPending(ann, 2);
    terminal.type('\r');
    expect(await terminal.asks('v2')).toContain('1 new question');
    terminal.type('yes\r');
    expect(await terminal.ended()).toMatchObject({ code: 0 });
    expect([await sentBy(ann, release), await listed(ann.name)]).toEqual([['yes'], ['v1']]);
  });

  it('asks again while the daemon is away, and prints nothing into her line', async () => {
    const { ann, ask, result } = await releases();
    await ask('v1', 'v2');
    const terminal = inTerminal(ann);
    await terminal.asks('v1');
    await ws.run(['down', 'delivery']);
    onTestFinished(async () => void (await ws.run(['up', '--detach'])));
    terminal.type('yes\r');
    expect(await terminal.asks('v1')).toMatch(/^yes\s+! nothing was sent: the delivery daemon does not answer/);
    await ws.run(['up', '--detach']);
    terminal.type('yes\r');
    expect(await terminal.asks('v2')).toMatch(/^yes\s+✓/);
    terminal.type('\x04');
    expect([(await terminal.ended()).code, await result('v1')]).toEqual([0, 'v1: yes']);
  });

  it('a plain question that she has read elsewhere gets the command that still answers it', async () => {
    const [ci, ann] = await team('ci', 'ann');
    const asking = ci.ask({ to: ann.name, id: "it's $1", text: 'restart?' });
    await hasPending(ann, 1);
    const place = `--as ${ann.name} --root ${ws.root} --space main`;
    const terminal = inTerminal(ann, `${COTAL} answer ${place}`);
    await terminal.asks('restart?');
    await confirmAll(ann);
    terminal.type('yes\r');
    const { code, screen } = await terminal.ended();
    expect([code, await sentBy(ann, ci)]).toEqual([1, []]);
    expect(screen).toContain('no longer pending, because it was read elsewhere or cancelled');
    const [, command] = /^ +(cotal post .*)$/m.exec(stripVTControlCharacters(screen));
    expect(command).toContain(place);
    expect(await ws.shell(command.replace('ANSWER', 'yes'))).toMatchObject({ code: 0 });
    expect(textOf(await asking)).toBe('yes');
  });

  it('her answer leaves a child to the reader that has fetched it meanwhile', async () => {
    const { release, ann, ask } = await releases(thenBob);
    await ask('v1');
    const terminal = inTerminal(ann);
    await terminal.asks('v1');
    ann.serve(endless([]));
    await until(() => ann.runs.length > 0, 'it does not run');
    terminal.type('yes\r');
    expect(await terminal.ended()).toMatchObject({ code: 0, screen: expect.stringMatching(STAYS_PENDING) });
    expect([await sentBy(ann, release), (await ann.pendingCount()).pending]).toEqual([['yes'], 1]);
  });

  it('her answer confirms a child that a reader gave back before the daemon’s restart', async () => {
    const { ci, ann, ask } = await releases(thenBob);
    // These posts have no members, so the question's number runs ahead of its position among the pending posts.
    for (let n = 0; n < 50; n++) await ci.post({ channel: 'team.empty', text: 'unread' });
    await ask('v1');
    const stop = ann.serve(endless([]));
    await until(() => ann.runs.length > 0, 'it does not run');
    await stop();
    await ws.run(['down', 'delivery']);
    await ws.run(['up', '--detach']);
    await until(async () => (await listed(ann.name)).length > 0, 'it is not listed', 90_000);
    const terminal = inTerminal(ann);
    await terminal.asks('v1');
    terminal.type('no\r');
    expect(await terminal.ended()).toMatchObject({ code: 0 });
    expect(await ann.pendingCount()).toMatchObject({ pending: 0 });
  });

  it('nothing is sent for a question that is cancelled or answered during its prompt', async () => {
    const { ci, release, ann, job, ask, question } = await releases();
    await ask('read', 'answered');
    await confirmAll(ann);
    await ask('unread');
    await ci.ask({ to: ann.name, id: 'plain', text: 'plain' }, { waitMs: 0 }).catch(() => {});
    await hasPending(ann, 2);
    const terminal = inTerminal(ann);
    const meanwhile = {
      read: () => ci.cancel(job('read')),
      answered: async () => ann.reply(await question('answered'), { text: 'no' }),
      unread: () => ci.cancel(job('unread')),
      plain: () => ci.cancel({ to: ann.name, id: 'plain' }),
    };
    for (const [text, change] of Object.entries(meanwhile)) {
      await terminal.asks(text);
      await change();
      terminal.type('yes\r');
    }
    const { code, screen } = await terminal.ended();
    const reasons = screen.match(/(?<=nothing was sent: .*)(withdrawn|no longer pending)/g);
    expect([code, reasons]).toEqual([1, ['withdrawn', 'withdrawn', 'withdrawn', 'no longer pending']]);
    expect([await sentBy(ann, release), await sentBy(ann, ci)]).toEqual([['no'], []]);
  });
});

describe('"post --reply-to" for a child job', () => {
  it('confirms it, by its id or its number, and quotes it; a plain post stays pending', async () => {
    const { ci, release, ann, ask, question, reply } = await releases(thenBob);
    await ask('v1', 'v2', 'v3');
    await ci.post({ to: ann.name, id: 'plain', text: `a\x1b[2J\n${'long '.repeat(50)}` });
    await hasPending(ann, 4);
    const { items } = await ann.peek();
    const lines = [
      await reply('yes', (await question('v1')).id),
      await reply('yes', `#${items[1].seq}`),
      await as(ann, 'post', `to.${ann.name}`, 'yes', '--reply-to', (await question('v3')).id),
      await as(ann, 'post', '--to', ci.name, 'ok', '--reply-to', 'plain'),
    ];
    expect(lines.map(({ stdout, stderr }) => stderr + /in reply to (.*)\n$/.exec(stdout)?.[1])).toEqual([
      '"v1"',
      '"v2"',
      '"v3"',
      `"a\\u001b[2J\\n${'long '.repeat(14)}long…"`,
    ]);
    expect((await ann.peek()).items.map(({ msg }) => msg.id)).toEqual(['plain']);
    expect(await sentBy(ann, release)).toEqual(['yes', 'yes', 'yes']);
  });

  it('refuses another answer and an addition, as MCP does, with a command that cancels', async () => {
    const { ci, release, ann, job, ask, question, reply } = await releases(thenBob);
    await ask('v1');
    const { id } = await question('v1');
    const first = (await as(ann, 'post', '--to', release.name, 'yse', '--reply-to', id, '--json')).json();
    const { call } = await application(ann.name);
    const advice = /answered this question with "yse".*"cotal job \S+ --to \S+ --cancel"/s;
    for (const typed of [id, `#${first.seq}`, first.id]) {
      expect(await reply('no', typed)).toMatchObject(refused(advice));
      await expect(call('post', { to: release.name, text: 'no', reply_to: typed })).rejects.toThrow(advice);
    }
    for (const { name } of [ann, release])
      expect(await as(ann, 'post', `to.${name}`, 'no', '--reply-to', id)).toMatchObject(refused(advice));
    expect(await reply('yse', id)).toMatchObject({ code: 0, stderr: '' });
    await call('post', { to: release.name, text: 'yse', reply_to: id });
    expect(await sentBy(ann, release)).toEqual(['yse', 'yse', 'yse']);

    await trim(ann, release);
    const { stderr } = await reply('no', id);
    expect(stderr).toContain('with a post that has left the history');
    expect(await ws.shell(/"(cotal job .*)"/.exec(stderr)[1])).toMatchObject({ code: 0 });
    expect(await ci.job(job('v1'))).toMatchObject({ state: 'gone', why: 'cancelled' });
  });

  it('passes any reply in the child’s own run, which stays pending until the run ends', async () => {
    const { release, ann, ask } = await releases(thenBob);
    await ask('v1');
    const post = `cotal post --to ${release.name} --as ${ann.name}`;
    const script = `
      ${post} one --reply-to "$COTAL_ID"
      ${post} two --reply-to "$COTAL_ID"
      env -u COTAL_IDS ${post} three --reply-to "$COTAL_ID"
      cotal pending ${ann.name} --json | grep -q '"pending":1' && touch held-${ann.name}`;
    const worker = startWorker(ann.name, `{ ${script}; } >&2`, '--limit', '1', '--attempts', '1');
    expect(await worker.ended).toMatchObject({ code: 0 });
    expect(await ws.shell(`test -e held-${ann.name}`), worker.stderr()).toMatchObject({ code: 0 });
    expect(await sentBy(ann, release)).toEqual(['one', 'two', 'three']);
  });

  it('leaves it to the reader that works on it, whose command may have lost its variables', async () => {
    const { release, ann, ask, question, reply } = await releases(thenBob);
    await ask('v1');
    const { id } = await question('v1');
    ann.serve(endless([]));
    await until(async () => (await release.job({ to: ann.name, id })).state === 'running', 'it does not run');
    expect(await reply('yes', id)).toMatchObject({ code: 0, stderr: expect.stringMatching(STAYS_PENDING) });
    expect(await ann.pendingCount()).toMatchObject({ pending: 1 });
  });

  it('says that the job of a dead worker stays pending, and prints a command that removes only it and keeps the answer', async () => {
    const { release, ann, stop, ask, question, result } = await releases();
    await ask('v1', 'v2', 'v3');
    const ids = [(await question('v1')).id, (await question('v2')).id];
    await stop();
    const worker = startWorker(ann.name, 'sleep 600', '--concurrency', '2');
    for (const id of ids)
      await until(async () => (await release.job({ to: ann.name, id })).state === 'running', worker.stderr);
    worker.kill('SIGKILL');
    await worker.ended;
    for (const [n, shell] of ['', `export COTAL_AS=${ann.name};`].entries()) {
      const post = `cotal post --to ${release.name} yes --reply-to ${ids[n]} --as ${ann.name} --root ${ws.root}`;
      const { stderr } = await ws.shell(shell + post, '/');
      const [, cancel] = STAYS_PENDING.exec(stderr) ?? expect.unreachable(stderr);
      expect(await ws.shell(shell + cancel, '/')).toMatchObject({ code: 0 });
    }
    await hasPending(ann, 1);
    release.serve(approvedBy(ann));
    ann.serve(() => 'no');
    expect(await Promise.all(['v1', 'v2', 'v3'].map(result))).toEqual(['v1: yes', 'v2: yes', 'v3: no']);
    expect(ann.runs).toEqual(['v3']);
  });

  it('leaves it to a handler that blocks its process, and so has not reported its run', async () => {
    const { release, ann, ask } = await releases(thenBob);
    await ask('v1');
    const env = { ...process.env, COTAL_HOME: ws.home };
    const answered = Promise.withResolvers();
    ann.serve((job) => {
      const words = ['post', '--to', release.name, 'yes', '--reply-to', job.message.id, '--as', ann.name];
      answered.resolve(execFileSync(COTAL, words, { cwd: ws.root, env }));
      return endless([])(job);
    });
    await answered.promise;
    expect([await sentBy(ann, release), (await ann.pendingCount()).pending]).toEqual([['yes'], 1]);
  });

  it('confirms it if its reader has given it back, and MCP leaves it to a reader that has it', async () => {
    const { release, ann, ask, question, reply } = await releases(thenBob);
    await ask('v1');
    const { id } = await question('v1');
    const stop = ann.serve(endless([]));
    await until(() => ann.runs.length > 0, 'it does not run');
    const { call } = await application(ann.name, { confirm: 'explicit' });
    expect(await call('post', { to: release.name, text: 'yes', reply_to: id })).toMatchObject({ confirmed: false });
    await stop();
    await until(async () => !(await ann.questionState(release.name, id)).isRunning, 'it is not given back');
    expect(await ann.pendingCount()).toMatchObject({ pending: 1 });
    expect(await reply('yes', id)).toMatchObject({ code: 0, stderr: '' });
    expect(await ann.pendingCount()).toMatchObject({ pending: 0 });
  });

  it('passes any number of notes from its asker, as MCP does, also once it has left the history', async () => {
    const { release, ann, ask, question, reply } = await releases(thenBob);
    await ask('v1');
    const { id } = await question('v1');
    const { call } = await application(release.name);
    const addTo = async (typed: string) => {
      const sent = await as(release, 'post', '--to', ann.name, randomUUID(), '--reply-to', typed, '--json');
      expect(sent.code, sent.stderr).toBe(0);
      return call('post', { to: ann.name, text: randomUUID(), reply_to: typed });
    };
    await addTo((await addTo(id)).id);
    expect(await sentBy(release, ann)).toHaveLength(5);
    await trim(release, ann);
    await until(async () => (await questionsOf(ann)).length === 0, 'the child stays in the history');
    await addTo(id);

    expect(await reply('yes', id)).toMatchObject({ code: 0 });
    expect(await reply('no', id)).toMatchObject(refused('only the first answer'));
  });
});

describe('an answer whose question has left the history', () => {
  it('reaches the job, with a warning', async () => {
    const { release, ann, ask, question, reply, result } = await releases();
    await ask('v1');
    const { id } = await question('v1');
    await confirmAll(ann);
    await trim(release, ann);
    expect(await reply('yes', id)).toMatchObject({ code: 0, stderr: expect.stringContaining('may answer nothing') });
    expect(await result('v1')).toBe('v1: yes');
  });

  it('is refused by the command and MCP once the child was asked anew, and the error names the new one', async () => {
    const [ci, release, ann] = await team('ci', 'release', 'ann');
    const handler = async ({ ask }) => textOf(await ask({ to: ann.name, text: 'ok?' }));
    const stop = release.serve(handler);
    await ci.post({ to: release.name, id: 'v1', text: 'v1' });
    await hasPending(ann, 1);
    await stop();
    const [{ id }] = await questionsOf(ann);
    await confirmAll(ann);
    await trim(release, ann);
    release.serve(handler);
    await hasPending(ann, HISTORY + 1);

    const advice = new RegExp(`Answer ${id}-2 instead`);
    const reply = (typed: string) => as(ann, 'post', '--to', release.name, 'yes', '--reply-to', typed);
    expect(await reply(id)).toMatchObject(refused(advice));
    const { call } = await application(ann.name);
    await expect(call('post', { to: release.name, text: 'yes', reply_to: id })).rejects.toThrow(advice);
    expect(await reply(`${id}-2`)).toMatchObject({ code: 0, stderr: '' });
    expect([textOf(await ci.ask({ to: release.name, id: 'v1' })), await sentBy(ann, release)]).toEqual([
      'yes',
      ['yes'],
    ]);
  });
});

it('the tree quotes each answer to a viewer who may read it, and the list invites nobody to answer', async () => {
  const { ci, release, ann, bob, job, ask, question, result } = await releases(thenBob);
  await ask('v1');
  expect((await tree()).text).toMatch(new RegExp(`${job('v1').id} .* it runs again when ${ann.name} answers\n`));
  await ann.reply(await question('v1'), { text: 'yes' });
  await hasPending(bob, 1);
  await bob.reply((await questionsOf(bob))[0], { text: 'no\x1b[2J\nway' });
  await result('v1');
  const quotes = async (viewer?: string) => {
    const { stdout } = await ws.run(['job', job('v1').id], viewer && { env: { COTAL_AS: viewer } });
    return [...stdout.matchAll(/answered(?: (".*"))?/g)].map(([, quote = '']) => quote);
  };
  const [top, yes, no] = ['"v1: yes, no\\u001b[2J\\nway"', '"yes"', '"no\\u001b[2J\\nway"'];
  expect(await quotes()).toEqual([top, yes, no]);
  expect(await quotes(release.name)).toEqual([top, yes, no]);
  expect(await quotes(ann.name)).toEqual(['', yes, '']);
  expect(await quotes(ci.name)).toEqual([top, '', '']);
  expect((await ws.run(['job', job('v1').id, '--json'])).stdout).not.toMatch(/yes|replySeq/);
});

it('a worker logs an approval as the answer to a child job', async () => {
  const { release, ann, stop, ask, question } = await releases();
  await ask('v1');
  await hasOutcome(release, 'suspended');
  await stop();
  await ann.reply(await question('v1'), { text: 'yes' });
  await hasPending(release, 2);
  const worker = startWorker(release.name, 'true', '--until-empty');
  await worker.ended;
  expect(worker.stderr()).toContain(`${ann.principal}: it answers a child job`);
});

describe('after a restore', () => {
  it('a question whose answer is lost is listed again, the operator is told, and nobody is asked anew', async () => {
    const { ci, ann, job, ask, question, reply, result } = await releases();
    await ask('v1');
    await confirmAll(ann);
    const { restore } = await mesh.backUp();
    const { id } = await question('v1');
    await reply('yes', id);
    expect([await result('v1'), await listed(ann.name)]).toEqual(['v1: yes', []]);

    const { stderr } = await restore();
    expect(stderr).toMatch(/Answers and cancels .* are lost.* numbers .* given again.*"cotal job" shows the waiting/s);
    for (const agent of [ci, ann]) await until(() => agent.pendingCount().catch(() => false), 'no reconnect', 90_000);
    await isWaiting(ci, job('v1'));
    expect([await listed(ann.name), await questionsOf(ann)]).toMatchObject([['v1'], [{ id }]]);
    expect(await reply('no', id)).toMatchObject({ code: 0 });
    expect(await result('v1')).toBe('v1: no');
  });

  it('a prompt that was open sends nothing, although another question has its number', async () => {
    const { ci, release, ann, ask } = await releases();
    await ask('kept');
    const { restore } = await mesh.backUp();
    await ask('lost');
    const terminal = inTerminal(ann);
    await terminal.asks('kept');
    terminal.type('\r');
    await terminal.asks('lost');
    await restore();
    await until(() => ci.pendingCount().catch(() => false), 'ci does not reconnect', 90_000);
    await ask('other');
    // The command asks again for as long as it has not reconnected.
    do terminal.type('yes\r');
    while ((await terminal.shows('nothing was sent: the m', 'answer: ')).endsWith('answer: '));
    expect(await terminal.ended()).toMatchObject({ code: 1, screen: expect.stringContaining('was restored') });
    expect([await sentBy(ann, release), await listed(ann.name)]).toEqual([[], ['kept', 'other']]);
  });
});

it('after the loss of CHAT, both lists have what is pending, although a question that she had read is lost', async () => {
  const { ci, release, ann, stop, ask, question } = await releases();
  await trim(ci, release);
  await ask('read');
  await confirmAll(ann);
  await ask('unread');
  const { id } = await question('unread');
  // A worker would ask the lost question anew.
  await stop();
  await ws.run(['down']);
  rmSync(globSync(`${ws.root}/.cotal/broker/store/jetstream/*/streams/CHAT_main`)[0], { recursive: true });
  await ws.run(['up', '--detach', '--port', new URL(mesh.url).port, '--durability', 'relaxed']);
  expect(await listed(ann.name)).toEqual(['unread']);
  expect(await ws.run(['job', '--to', ann.name, '--json'])).toMatchObject({ stdout: expect.stringContaining(id) });
});
