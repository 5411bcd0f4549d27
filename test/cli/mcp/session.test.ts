/** `cotal session` as a command, and its hooks. `test/applications` has the real applications. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { HOOK_COMMAND, WAKE_PROMPT } from '../../../src/connectors/session/applications.ts';
import { reportTools } from '../../../src/connectors/session/hook-socket.ts';
import { sessionOf } from '../../../src/connectors/session/session-file.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { COTAL } from '../../support/cli.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { install, startLine } from '../../support/sessions.ts';
import { until } from '../../support/until.ts';
import { runs } from '../../support/workstation.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const add = (name: string) => addAgent(mesh.station, { name, direct: true });
const run = (line: string, env = {}) => startLine(ws, line, { env }).ended;
const READY = 'echo "ready $$ $COTAL_SESSION"';

async function open(line: string) {
  const session = startLine(ws, line);
  const [, pid, folder] = await session.printed(/ready (\d+) (\S+)\s/);
  return { ...session, pid: Number(pid), folder };
}

/** Runs the hook as an application does. */
async function hook(folder: string, input: object, env = {}) {
  const running = startLine(ws, `sh -c '${HOOK_COMMAND}'`, { env: { COTAL_SESSION: folder, ...env } });
  running.child.stdin.on('error', () => {}).end(JSON.stringify(input));
  const { code, stdout, stderr } = await running.ended;
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  return stdout && JSON.parse(stdout);
}

beforeAll(async () => void (await Promise.all(['alice', 'ann'].map(add))));

it('the application gets its own arguments and input, acts as the agent in any folder, and its exit code is passed on', async () => {
  install(ws, 'claude', `shift 3; printf '%s|' "$@"; cat; cd /; cotal post --to alice hello >&2; exit 7`);
  const session = startLine(ws, `cotal session --as ann -- claude --json --help 'a $b' '' -- -V`);
  session.child.stdin.end('typed');
  expect(await session.ended).toMatchObject({ code: 7, stdout: '--json|--help|a $b||--|-V|typed' });
  expect((await ws.run(['inbox', '--confirm', '--as', 'alice', '--wait', '1m'])).stdout).toMatch(/local\.ann.*hello/);
});

it.each([
  ['--as ann -- vim', 64, /session of "vim".*"cotal listen"/s],
  ['--as ann claude', 64, /goes last/],
  ['--as ann --max-wakes 0 -- claude', 64, /--max-wakes/],
  ['--as ann -- /nowhere/claude', 1, /cannot run "\/nowhere\/claude"/],
  ['--as nobody -- claude', 1, /no credential for agent nobody/],
  ['--as ./none.creds -- claude', 1, /no such file/],
])('cotal session %s is refused, and starts nothing', async (words, code, message) => {
  install(ws, 'claude', 'echo started');
  expect(await run(`cotal session ${words}`)).toEqual({ code, stdout: '', stderr: expect.stringMatching(message) });
});

it.each(['claude -p', 'codex exec'])('%s ends after one turn, so its model is promised no wake', async (command) => {
  install(ws, command.split(' ')[0], 'cat "$COTAL_SESSION/session.json"');
  expect(JSON.parse((await run(`cotal session --as ann -- ${command} hello`)).stdout).wakesWhenIdle).toBe(false);
});

it('signals reach the application, which decides whether they end the session', async () => {
  install(ws, 'claude', `for s in INT HUP; do trap "echo got $s" $s; done; ${READY}; while :; do sleep 0.1; done`);
  const session = await open('cotal session --as ann -- claude');
  for (const signal of ['INT', 'HUP']) {
    session.child.kill(`SIG${signal}`);
    await session.printed(`got ${signal}`);
  }
  session.child.kill('SIGTERM');
  expect(await session.ended).toMatchObject({ code: 143 });
  expect(existsSync(session.folder)).toBe(false);
});

it('in a terminal, the application has that terminal, and gets a Ctrl-C only once', async () => {
  const program = `process.on('SIGINT', () => console.log('got INT')).on('SIGUSR2', () => process.exit(3));
    console.log(['ready', process.ppid, process.stdin.isTTY].join(' ')); setInterval(() => {}, 1000)`;
  install(ws, 'claude', `exec "${process.execPath}" -e "${program}"`);
  const session = await open(`script -qec 'exec cotal session --as ann -- claude' /dev/null`);
  session.child.stdin.write('\x03');
  await session.printed('got INT');
  // The session passes signals on in their order.
  process.kill(session.pid, 'SIGUSR2');
  const { code, stdout } = await session.ended;
  expect([code, stdout.match(/true|got INT/g)]).toEqual([3, ['true', 'got INT']]);
});

it('a second session of an agent is refused, also by its file; a killed one ends its application and blocks nothing', async () => {
  install(ws, 'claude', `${READY}; [ "$4" = brief ] || exec sleep 600`);
  await mesh.shell('cotal agent export ann');
  const first = await open('cotal session --as ann -- claude');
  for (const as of ['ANN', 'ann.creds']) {
    expect(await run(`cotal session --as ${as} -- claude brief`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('local.ann already has a session'),
    });
  }
  expect(await run('cotal session --as alice -- claude brief')).toMatchObject({ code: 0 });
  first.child.kill('SIGKILL');
  await until(() => !runs(first.pid) && !existsSync(first.folder), 'the application or the folder is left');
  const TMPDIR = join(ws.folder, 'long'.repeat(30));
  mkdirSync(TMPDIR);
  expect(await run('cotal session --as ann.creds -- claude brief', { TMPDIR, COTAL_HOME: TMPDIR })).toMatchObject({
    code: 0,
  });
});

it('Codex is woken through its queue, and a wake starts a turn only for a notice, in the conversation that is shown', async () => {
  await add('cody');
  const log = join(ws.folder, 'queued');
  writeFileSync(log, '');
  install(ws, 'codex', `[ "$1" != queue ] || { echo "$2 $3" >>${log}; exit; }; ${READY}; exec sleep 600`);
  const { folder } = await open('cotal session --as cody -- codex');
  const prompt = (session_id, text) => hook(folder, { hook_event_name: 'UserPromptSubmit', session_id, prompt: text });
  const tool = (session_id, more = {}) => hook(folder, { hook_event_name: 'PostToolUse', session_id, ...more });
  const queued = () => readFileSync(log, 'utf8').split('\n').slice(0, -1);
  const postAndAwaitWake = async () => {
    await ws.run(['inbox', '--confirm', '--as', 'cody']);
    const before = queued().length;
    await ws.run(['post', '--to', 'cody', 'secret', '--as', 'alice']);
    await until(() => queued().length > before, 'no wake', 120_000);
  };
  const notice = { hookSpecificOutput: { additionalContext: expect.stringMatching(/^plane3: 1 post/) } };
  const noTurn = { decision: 'block' };

  expect(sessionOf({ COTAL_SESSION: folder }, 'cody')).toMatchObject({ wakesWhenIdle: true });
  expect(sessionOf({ COTAL_SESSION: folder }, 'alice')).toBeUndefined();
  expect(await prompt('one', 'hello')).toEqual({});
  expect(await hook(folder, { hook_event_name: 'BeforeAgent', session_id: 'a nested Gemini CLI' })).toEqual({});
  await postAndAwaitWake();
  expect(queued()).toEqual([`--thread=one --message=${WAKE_PROMPT}`]);
  expect(await prompt('one', WAKE_PROMPT)).toMatchObject(notice);

  await postAndAwaitWake();
  expect(await tool('one', { agent_id: 'helper' })).toEqual({});
  expect(await tool('one', { tool_response: 'x'.repeat(1_000_000) })).toMatchObject(notice);
  expect(await prompt('one', WAKE_PROMPT)).toMatchObject(noTurn);

  await postAndAwaitWake();
  await ws.run(['inbox', '--confirm', '--as', 'cody']);
  expect(await prompt('one', WAKE_PROMPT)).toMatchObject(noTurn);

  await postAndAwaitWake();
  reportTools({ COTAL_SESSION: folder });
  expect(await prompt('one', WAKE_PROMPT)).toMatchObject(noTurn);
  // JSON allows these line separators in a string.
  expect(await prompt('two', 'pasted\u2028text\u2029\x85')).toMatchObject(notice);

  await postAndAwaitWake();
  expect(queued().at(-1)).toContain('--thread=two');
  expect(await tool('one')).toEqual({});
  expect(await hook(folder, { hook_event_name: 'Stop', session_id: 'two' })).toMatchObject({
    decision: 'block',
    reason: expect.stringMatching(/^plane3: 1 post/),
  });
});

const untilWakeable = (name: string, wanted: boolean) =>
  until(
    async () => {
      const { facts } = (await ws.run(['status', '--json'])).json();
      const listeners = facts.find((fact) => fact.name === 'delivery.listening')?.value ?? [];
      return listeners.some(({ agent, unwakeable = false }) => agent === `local.${name}` && unwakeable !== wanted);
    },
    `status does not say that ${name} can${wanted ? '' : 'not'} be woken`,
  );

it('Claude Code cannot be woken until it has a monitor, which a second one does not end, and never at --max-wakes', async () => {
  await add('moni');
  install(ws, 'claude', `echo "view off: $CLAUDE_CODE_DISABLE_AGENT_VIEW"; ${READY}; exec sleep 600`);
  const { folder, text } = await open('cotal session --as moni --max-wakes 2 -- claude');
  expect(text.stdout).toContain('view off: 1');
  reportTools({ COTAL_SESSION: folder });
  await untilWakeable('moni', false);
  const [first, second] = [1, 2].map(() => startLine(ws, `sh ${folder}/hook monitor`));
  await untilWakeable('moni', true);
  await ws.run(['post', '--to', 'moni', 'one', '--as', 'alice']);
  await Promise.all([first.printed('1 post'), second.printed('1 post')]);
  second.child.kill();
  await second.ended;
  await ws.run(['inbox', '--confirm', '--as', 'moni']);
  await ws.run(['post', '--to', 'moni', 'two', '--as', 'alice']);
  await first.printed(/1 post.*\n.*1 post/);
  await untilWakeable('moni', false);
});

it.each([
  ['claude', /could not be woken: Claude Code started no monitor.*disableAllHooks/],
  ['codex', /could not be woken: Codex reported no prompt/],
])('a session whose %s has run nothing of ours names that at its end', async (name, cause) => {
  install(ws, name, 'true');
  expect(await run(`cotal session --as ann -- ${name}`)).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(cause),
  });
});

it('Codex cannot be woken while its queue fails, and the end names the error', async () => {
  await add('quin');
  install(ws, 'codex', `[ "$1" != queue ] || { echo 'no rollout found' >&2; exit 1; }; ${READY}; exec sleep 600`);
  const session = await open('cotal session --as quin -- codex');
  await hook(session.folder, { hook_event_name: 'UserPromptSubmit', session_id: 'one', prompt: 'hello' });
  await untilWakeable('quin', true);
  await ws.run(['post', '--to', 'quin', 'one', '--as', 'alice']);
  await untilWakeable('quin', false);
  session.child.kill('SIGTERM');
  expect((await session.ended).stderr).toMatch(/could not be woken: "codex queue".*failed: no rollout found/);
});

it('Codex can be woken after another agent’s server has started in its shell, but not once a file of its session is gone', async () => {
  await add('swept');
  // The path of the usual home of a test may be too long for a socket.
  const home = mkdtempSync('/tmp/cotal-home-');
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  const [log, namesake] = [join(ws.folder, 'woken'), join(ws.folder, 'namesake')];
  mkdirSync(join(namesake, '.cotal'), { recursive: true });
  install(ws, 'codex', `[ "$1" != queue ] || exec touch ${log}; ${READY}; exec sleep 600`);
  const { folder } = await open(`env COTAL_HOME=${home} cotal session --as swept -- codex`);
  await hook(folder, { hook_event_name: 'UserPromptSubmit', session_id: 'one', prompt: 'hello' });
  for (const [name, root] of Object.entries({ alice: ws.root, swept: namesake })) {
    const options = { root, confirm: 'explicit', env: { COTAL_SESSION: folder } };
    await (await applicationsOf(mesh).application(name, options)).client.listTools();
  }
  await ws.run(['post', '--to', 'swept', 'one', '--as', 'alice']);
  await until(() => existsSync(log), 'no wake');
  await untilWakeable('swept', true);
  expect(dirname(folder)).toBe(join(home, 'sessions'));
  rmSync(join(folder, 'hook'));
  await untilWakeable('swept', false);
});

it('the hook does nothing, and exits with 0, outside of a session and if its session is gone or broken', async () => {
  const input = { hook_event_name: 'AfterTool', session_id: 'one' };
  const folder = join(ws.folder, 'former');
  for (const gone of ['', folder]) expect(await hook(gone, input)).toBe('');
  mkdirSync(folder);
  expect(await hook(folder, input)).toBe('');
  for (const script of ['exec /removed/node', 'exec "cut', 'kill -KILL $$']) {
    writeFileSync(join(folder, 'hook'), script);
    expect(await hook(folder, input), script).toBe('');
  }
});

it('a session whose folder was removed says so at its end', async () => {
  install(ws, 'codex', 'rm -r "$COTAL_SESSION"');
  expect(await run('cotal session --as ann -- codex')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('was removed, so no hook could give a notice'),
  });
});

it('the Gemini entry of 0.11.0 starts a session whose hooks work, and the session prints the new entry', async () => {
  const command = 'test -z "$COTAL_SESSION" || exec /bin/sh "$COTAL_SESSION/hook"';
  const hooks = [{ hooks: [{ type: 'command', command }] }];
  const place = [
    '--root',
    `\${COTAL_ROOT:-${ws.root}}`,
    '--space',
    `\${COTAL_SPACE:-main}`,
    '--as',
    `\${COTAL_AS:-ann}`,
  ];
  const args = ['mcp', '--child', ...place];
  const mcpServers = { plane3: { command: COTAL, args, env: { COTAL_JOB: '$COTAL_JOB' }, trust: true } };
  const old = { mcpServers, hooks: { BeforeAgent: hooks, AfterTool: hooks, AfterAgent: hooks } };
  const env = { GEMINI_CLI_HOME: join(ws.folder, 'released') };
  const settings = join(env.GEMINI_CLI_HOME, '.gemini', 'settings.json');
  mkdirSync(dirname(settings), { recursive: true });
  writeFileSync(settings, JSON.stringify(old, undefined, 2));
  install(ws, 'gemini', `echo '{"hook_event_name":"AfterTool","session_id":"one"}' | sh -c '${command}'`);

  const { code, stdout, stderr } = await run('cotal session --as ann -- gemini', env);
  expect([code, JSON.parse(stdout), stderr]).toEqual([0, {}, expect.stringContaining(`${settings} are outdated`)]);
  const [entry] = /^\{.*^\}/ms.exec(stderr);
  expect(JSON.parse(entry)).toMatchObject({
    mcpServers,
    hooks: { AfterTool: [{ hooks: [{ command: HOOK_COMMAND }] }] },
  });
  writeFileSync(settings, entry);
  expect((await run('cotal session --as ann -- gemini', env)).stderr).not.toContain('outdated');
});

it('a Gemini entry that would not work starts with a warning that says why, and with the current entry', async () => {
  const env = { GEMINI_CLI_HOME: join(ws.folder, 'faulty') };
  const settings = join(env.GEMINI_CLI_HOME, '.gemini', 'settings.json');
  install(ws, 'gemini', 'true');
  const { stdout: entry } = await run('cotal session --as ann -- gemini', env);
  const { mcpServers, hooks } = JSON.parse(entry);
  mkdirSync(dirname(settings), { recursive: true });
  const cases = [
    [`${entry.replace(/^/gm, '// ')}\n{}`, /! no server of ours .*settings\.json/],
    [
      `{ "mcpServers": ${JSON.stringify(mcpServers)} /* , "hooks": ${JSON.stringify(hooks)} */ }`,
      /! no hook of ours for BeforeAgent/,
    ],
    [entry.replace(COTAL, '/removed/cotal'), /! .*"\/removed\/cotal".* cannot be run/],
    [`${entry},`, /! .*settings\.json is no valid JSON/],
  ];
  for (const [text, warning] of cases) {
    writeFileSync(settings, text);
    const { code, stderr } = await run('cotal session --as ann -- gemini', env);
    expect([code, stderr]).toEqual([0, expect.stringMatching(warning)]);
    expect(stderr).toContain(entry);
  }
  writeFileSync(settings, `/* mine */ ${entry.replace(COTAL, '$TOOLS/cotal')}`);
  expect((await run('cotal session --as ann -- gemini', { ...env, TOOLS: dirname(COTAL) })).stderr).not.toContain('!');
});

it('in a session, an operator’s command that changes something is refused where it does not mean that mesh', async () => {
  const [other, empty, began] = ['other', 'began-not', 'began'].map((name) => join(ws.folder, name));
  for (const folder of [join(other, '.cotal'), empty, join(began, 'below')]) mkdirSync(folder, { recursive: true });
  const [refused, passed] = [/"cotal session" has set COTAL_ROOT.*--root/s, /^0 /];
  const describe = 'cotal channel set team.here --description here';
  const cases = [
    [other, 'cotal down', refused],
    [other, 'cotal agent retire alice', refused],
    [other, 'cotal doctor --fix', refused],
    [other, 'cotal deliver', refused],
    [empty, 'cotal up --detach', refused],
    [other, 'cotal agent list', /^0 .*alice/s],
    [other, 'cotal parked', passed],
    [
      other,
      'cotal post --to alice hi --as ann',
      new RegExp(`^0 ! [^!]*workspace ${ws.root}, not ${other},(?!.*--root.*--root)`, 's'),
    ],
    [other, 'cotal post --to alice hi', /^0 (?!.*--root)/s],
    [other, `${describe} --root "$COTAL_ROOT"`, passed],
    [empty, `COTAL_ROOT=${other} cotal down`, /^0 .*was not running/s],
    [ws.root, describe, passed],
    [join(began, 'below'), describe, passed],
  ];
  const lines = cases.map(([folder, line]) => `said=$(cd ${folder} && ${line} 2>&1); printf '%s %s\\0' $? "$said"`);
  install(ws, 'claude', lines.join('\n'));
  const { stdout } = await run(`sh -c 'cd ${began} && exec cotal session --root ${ws.root} --as ann -- claude'`);
  expect(stdout.split('\0').slice(0, -1)).toEqual(cases.map(([, , wanted]) => expect.stringMatching(wanted)));

  install(ws, 'claude', `cd ${other} && ${describe}`);
  expect(await run('cotal session --as ann -- claude', { COTAL_ROOT: ws.root })).toMatchObject({ code: 0 });
});

it('Gemini CLI is started only once its settings have the printed entry, and its hooks keep to --max-wakes', async () => {
  await add('gem');
  install(ws, 'gemini', `${READY}; exec sleep 600`);
  const settings = join(ws.folder, '.gemini', 'settings.json');
  const refused = await run('cotal session --as gem -- gemini');
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining(settings) });
  expect(existsSync(settings)).toBe(false);
  mkdirSync(join(ws.folder, '.gemini'));
  writeFileSync(settings, `// a comment\n${refused.stdout}`);

  const session = await open('cotal session --as gem --max-wakes 1 -- gemini');
  const call = (hook_event_name) => hook(session.folder, { hook_event_name, session_id: 'one', prompt: 'hello' });
  expect(sessionOf({ COTAL_SESSION: session.folder }, 'gem')).toMatchObject({ wakesWhenIdle: false });
  expect(await call('BeforeAgent')).toEqual({});
  await untilWakeable('gem', false);
  const nested = { hook_event_name: 'BeforeAgent', session_id: 'nested' };
  expect(await hook(session.folder, nested, { GEMINI_CLI: '1' })).toEqual({});
  await ws.run(['post', '--to', 'gem', 'first', '--as', 'alice']);
  await until(async () => (await call('AfterTool')).hookSpecificOutput, 'no notice');
  await ws.run(['post', '--to', 'gem', 'second', '--as', 'alice']);
  await until(async () => /reached its --max-wakes/.test((await ws.run(['status'])).stdout), 'status names no limit');
  expect(await call('AfterTool')).toEqual({});
  session.child.kill('SIGTERM');
  expect((await session.ended).stderr).toMatch(/not woken.*\n! the limit of notices/);
});

it('a session starts while the mesh is down, says so, and gets its notices once the mesh is up', async () => {
  await ws.run(['post', '--to', 'ann', 'kept', '--as', 'alice']);
  await ws.run(['down']);
  install(ws, 'codex', `[ "$1" != queue ] || exit; ${READY}; exec sleep 600`);
  const { folder, text } = await open('cotal session --as ann -- codex');
  expect(text.stderr).toContain('waiting for the mesh');
  await ws.run(['up', '--detach']);
  const input = { hook_event_name: 'UserPromptSubmit', session_id: 'one', prompt: 'hello' };
  await until(async () => (await hook(folder, input)).hookSpecificOutput, 'no notice', 120_000);
});
