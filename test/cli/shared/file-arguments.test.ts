/** `-`, pipes, devices and links where a command takes a file. The devices are terminals of the test's own. */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { brokerIn } from '../../../src/domain/client/agent-file.ts';
import { quoted } from '../../../src/domain/terminal-text.ts';
import { readArchive } from '../../../src/launcher/backup/archive.ts';
import { addHostedWorkspace } from '../../../src/provider/server/serve.ts';
import { selfSigned } from '../../support/certificate.ts';
import { COTAL } from '../../support/cli.ts';
import { blocksOf } from '../../support/examples.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh();
const { ws } = mesh;
/** Each test has its own, with a named pipe, links to it and to stdout and stderr, and its TMPDIR. */
let folder: string;
const at = (name: string) => join(folder, name);
const textOf = (name: string) => readFileSync(at(name), 'utf8');
const inFolder = (script: string) =>
  `cd ${quoted(folder)} && TMPDIR=$PWD/tmp exec bash -o pipefail -c ${quoted(script)}`;
const bash = (script: string) => ws.shell(inFolder(script));
const refused = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });

const LINKS = { 'to-pipe': 'pipe', 'to-stdout': '/proc/self/fd/1', 'to-stderr': '/proc/self/fd/2' };
const isUntouched = () =>
  lstatSync(at('pipe')).isFIFO() && Object.keys(LINKS).every((name) => lstatSync(at(name)).isSymbolicLink());

beforeAll(async () => {
  await mesh.add('bob');
  await addHostedWorkspace({ db: join(ws.root, 'hosted.db'), name: 'acme' });
});
beforeEach(() => {
  folder = mkdtempSync(join(ws.root, 'case-'));
  mkdirSync(at('tmp'));
  execFileSync('mkfifo', [at('pipe')]);
  for (const [name, target] of Object.entries(LINKS)) symlinkSync(target, at(name));
});

function workspacesIn(file: string) {
  using database = new DatabaseSync(file);
  return database.prepare('SELECT name FROM workspaces').all();
}

const EXPORT = 'cotal agent export bob --out';
const HOSTED = 'cotal hosted backup --db ../hosted.db';

describe.each([
  { command: EXPORT, check: () => expect(brokerIn(textOf('got'))).toEqual({ url: mesh.url }) },
  { command: HOSTED, check: () => expect(workspacesIn(at('got'))).toEqual([{ name: 'acme' }]) },
  { command: 'cotal backup', check: () => expect(readArchive(at('got'), () => {}).space).toBe('main') },
])('$command', ({ command, check }) => {
  it('writes only the file to stdout for -, and fails without a temporary file left if it cannot', async () => {
    expect(await bash(`${command} - | cat > got`)).toMatchObject({ code: 0, stderr: expect.stringContaining('✓') });
    check();
    expect(await bash(`${command} - --json`)).toMatchObject(refused('--json needs it'));
    expect(await bash(`${command} - 1< got`)).toMatchObject(refused('stdout: EBADF'));
    const withoutReader = `exec 3<> pipe 4> pipe 3<&-; ${command} - >&4`;
    expect(await bash(withoutReader)).toMatchObject(refused('stdout: its reader has ended'));
    const terminal = ws.terminal(inFolder(`${command} -`));
    await ws.said(terminal, 'stdout: it is a terminal');
    expect([existsSync(at('-')), readdirSync(at('tmp'))]).toEqual([false, []]);
  });

  it('writes nothing but the file if stderr is joined to stdout, and still prints a failure', async () => {
    // The repeated option causes a warning before the command's own work begins.
    const line = `${command} - --space other --space main`;
    for (const joined of [`${line} > got 2>&1`, `${line} 2>&1 | cat > got`]) {
      expect(await bash(joined), joined).toMatchObject({ code: 0, stdout: '', stderr: '' });
      expect(textOf('got')).not.toMatch(/given twice|✓ (saved|wrote)/);
      check();
    }
    expect((await bash(`${line} > got`)).stderr).toContain('! --space is given twice');
    expect(await bash(`${command} - --json > got 2>&1`)).toMatchObject({ code: 1 });
    expect(textOf('got')).toMatch(/^✗ .*--json needs it/);
  });

  it.each(['', '2>&1'])('leaves a socket on stdout open for the rest of a script: - %s', async (joining) => {
    const env = { ...process.env, PATH: `${dirname(COTAL)}:${process.env.PATH}`, COTAL_HOME: ws.home };
    const { status, stdout } = spawnSync('sh', ['-c', `${command} - ${joining} && echo done`], { cwd: folder, env });
    expect([status, stdout.subarray(-5).toString()]).toEqual([0, 'done\n']);
    expect(stdout.toString()).not.toMatch(/✓ (saved|wrote)/);
    writeFileSync(at('got'), stdout.subarray(0, -5));
    check();
  });

  it('refuses a pipe, a device and a link to one, and advises -', async () => {
    const advice = 'name a regular file, or - for stdout';
    for (const file of ['to-stdout | cat', 'pipe', 'to-pipe', '>(cat)'])
      expect(await bash(`${command} ${file}`), file).toMatchObject(refused(`it is a pipe; ${advice}`));
    await ws.said(ws.terminal(inFolder(`${command} to-stdout`)), `it is a device; ${advice}`);
    expect(isUntouched()).toBe(true);
  });
});

it('a backup under nohup in a terminal is whole, although nohup joins stderr to stdout', async () => {
  expect(await ws.terminal(inFolder('nohup cotal backup - | cat > got')).ended).toMatchObject({ code: 0 });
  expect(readArchive(at('got'), () => {}).space).toBe('main');
});

it('the manual’s command takes a backup out of a file that has messages before and after it', async () => {
  const [command] = blocksOf('docs/reference/failures.md', 'sh').filter((block) => block.includes('plane3 backup'));
  await bash(`{ echo '! a warning'; cotal backup - 2> log; cat log; } > nightly`);
  const [showSize, recover] = command.split('\n');
  const size = Number.parseInt((await bash(showSize)).stdout, 10);
  await bash(recover.replace(/(?<=head -c )\d+/, String(size)));
  expect(readArchive(at('recovered.backup'), () => {}).space).toBe('main');
});

it('a backup to a reader that has stalled ends at SIGTERM, and leaves no temporary file', async () => {
  // The database is larger than the pipe's buffer.
  const ran = await bash(`exec 3<> pipe; ${HOSTED} - > pipe & read -rn 1 <&3; kill $!; wait $!`);
  expect(ran).toMatchObject(refused('stdout: received SIGTERM'));
  expect(readdirSync(at('tmp'))).toEqual([]);
});

it('export refuses a link to its redirected stdout or stderr, and replaces any other link', async () => {
  expect(await bash(`${EXPORT} to-stdout > got`)).toMatchObject(refused('it is a link to stdout'));
  expect((await bash(`${EXPORT} to-stderr 2> said`)).code).toBe(1);
  expect([textOf('got'), textOf('said'), isUntouched()]).toEqual(['', expect.stringContaining('link to stderr'), true]);

  expect((await bash(`ln -s got link && ${EXPORT} link`)).code).toBe(0);
  expect([textOf('got'), lstatSync(at('link')).mode]).toEqual(['', 0o100600]);
});

it('the backups save through a link to a redirected stdout', async () => {
  expect(await bash(`cotal backup to-stdout > mesh && ${HOSTED} to-stdout > hosted`)).toMatchObject({ code: 0 });
  expect(readArchive(at('mesh'), () => {}).space).toBe('main');
  expect([workspacesIn(at('hosted')), isUntouched()]).toEqual([[{ name: 'acme' }], true]);
});

it('a backup through a link to a deleted stdout fails, and names the link', async () => {
  const ran = await bash('exec > gone; rm gone; cotal backup to-stdout');
  expect(ran).toMatchObject({ code: 1, stderr: expect.stringMatching(/cannot back up to \S+to-stdout/) });
});

it('restore and adopt read a backup from a pipe, and name a folder as a folder', async () => {
  const adopt = `cotal adopt --server ${mesh.url}`;
  await bash('cotal backup saved');
  for (const line of ['cotal restore <(cat saved) --root a', `cat saved > pipe & ${adopt} to-pipe --root b`])
    expect(await bash(line), line).toMatchObject({ code: 0, stdout: expect.stringContaining('space main') });
  for (const line of ['cotal restore tmp', 'cotal restore - < tmp', `${adopt} tmp`])
    expect(await bash(`${line} --root c`), line).toMatchObject(refused('it is a folder'));
  expect(await bash('cotal restore <(head -c 999 saved) --root c')).toMatchObject(refused('it is truncated'));
  expect([existsSync(at('c')), readdirSync(at('tmp'))]).toEqual([false, []]);
});

it('restore and adopt refuse a pipe that is no backup at its first bytes, and wait for those of a slow one', async () => {
  // The limit on a file's size ends a command that copies the endless input.
  for (const line of ['yes | cotal restore -', 'cotal restore <(yes)', `cotal adopt <(yes) --server ${mesh.url}`]) {
    const { stderr } = await bash(`ulimit -f 20000; ${line} --root c`);
    expect(stderr, line).toContain('it was not written by "cotal backup"');
  }
  expect([existsSync(at('c')), readdirSync(at('tmp'))]).toEqual([false, []]);
  await bash('cotal backup saved');
  const slowly = '{ head -c 3 saved; until [ -s tmp/*/backup ]; do sleep 0.1; done; tail -c +4 saved; }';
  expect(await bash(`${slowly} | cotal restore - --root a`)).toMatchObject({ code: 0 });
});

it('up and adopt refuse <(…) as a TLS file before they start anything', async () => {
  selfSigned(folder);
  await bash('cotal backup saved');
  const up = `cotal up --detach --port 0 --root ${at('a')}`;
  for (const line of [
    `${up} --tls-cert <(cat cert.pem) --tls-key key.pem`,
    `${up} --tls-cert cert.pem --tls-key <(cat key.pem)`,
    `${up} --tls-cert cert.pem --tls-key key.pem --tls-ca <(cat cert.pem)`,
    `cotal adopt saved --server ${mesh.url} --tls-ca <(cat cert.pem) --root a`,
  ]) {
    expect(await bash(line), line).toMatchObject(refused('for TLS: it is a pipe that can be read only once'));
  }
  expect(existsSync(at('a/.cotal/auth'))).toBe(false);
});

describe('cotal provider', () => {
  /** Starts it against a server that notes the token of each connection, and answers with `server.status`. */
  async function provider(options: string) {
    const server = { status: 503, tokens: [] as string[] };
    const http = createServer((request, response) => {
      server.tokens.push(request.headers.authorization?.replace('Bearer ', ''));
      response.writeHead(server.status).end();
    });
    await new Promise((resolve) => http.listen(0, '127.0.0.1', resolve));
    const command = `cotal provider --url ws://127.0.0.1:${http.address().port} --node-id n1 --agent Ann --confirm`;
    const quick = 'COTAL_PROVIDER_BACKOFF_MS=20 COTAL_PROVIDER_BACKOFF_LIMIT_MS=20';
    const ended = bash(`echo $$ > pid; ${quick} exec ${command} ${options}`);
    const stop = (signal = 'SIGTERM') => {
      process.kill(Number(textOf('pid')), signal);
      return ended;
    };
    onTestFinished(() => void http.close());
    const dialled = (times: number) =>
      until(
        () => server.tokens.length >= times,
        () => server.tokens,
        60_000,
      );
    return { server, dialled, stop };
  }

  it('uses the token from <(…) for each connection', async () => {
    const { server, dialled, stop } = await provider('--token-file <(echo first)');
    await dialled(3);
    expect([(await stop()).code, new Set(server.tokens)]).toEqual([0, new Set(['first'])]);
  });

  it('takes a new token from a named pipe for each connection, and the last one if the writer sends nothing', async () => {
    const { server, dialled, stop } = await provider('--token-file pipe');
    for (const [index, sent] of ['first', 'second', '', 'third'].entries()) {
      await bash(`printf '${sent}' > pipe`);
      await dialled(index + 1);
    }
    // It waits for the next writer now, and handles no signal meanwhile.
    await stop('SIGKILL');
    expect(server.tokens).toEqual(['first', 'second', 'second', 'third']);
  });

  it.each([
    ['pipe', 'it is a pipe'],
    ['to-pipe', 'it is a pipe'],
    ['to-stdout > got', 'it is a link to stdout'],
  ])('leaves the health file %s alone, warns once, and runs on', async (file, why) => {
    const { dialled, stop } = await provider(`--token t --health-file ${file}`);
    await dialled(3);
    const { code, stderr } = await stop();
    const warnings = stderr.split('\n').filter((line) => line.includes('cannot write the health file'));
    expect([code, warnings, isUntouched()]).toEqual([0, [expect.stringContaining(why)], true]);
  });
});
