/** What a command does to the modes of its terminal when it ends. Each test has a pseudo-terminal of its own. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { addAgent } from '../../../src/manager/embed.ts';
import { COTAL } from '../../support/cli.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { install } from '../../support/sessions.ts';

const mesh = new RunningMesh();
const { ws } = mesh;

beforeAll(async () => {
  for (const name of ['alice', 'answerer', 'absent', 'worker']) await addAgent(mesh.station, { name, direct: true });
});

/** Runs the lines in an interactive shell. Returns what the terminal showed, and whether it echoes afterwards. */
async function inTerminal(lines: string) {
  const folder = mkdtempSync(join(ws.root, 'case-'));
  const start = `cd ${folder}; PATH=${ws.folder}/bin:$PATH; await() { until eval "$1"; do sleep 0.05; done; }`;
  writeFileSync(join(folder, 'script'), `${start}\n${lines}\nstty -a; echo finished`);
  // Not bash, which resets the modes itself after `fg`, and would hide a fault there.
  const terminal = ws.terminal(`dash -i ${folder}/script`);
  await ws.said(terminal, 'finished');
  await terminal.ended;
  const [, off] = /\s(-?)echo\s/.exec(terminal.stdout());
  return { shown: terminal.stdout(), echoes: off === '' };
}

/** bash turns echo off at its prompt, and on while a command runs. This starts a job under the modes of the prompt. */
const startedAtPrompt = (command: string, isRunning: string) =>
  `stty -echo; ${command} & await '${isRunning}'; stty echo`;
const isPendingFor = (name: string) => `cotal pending ${name} --json < script 2>&1 | grep -q pending.:[1-9]`;

it.each([
  ['cotal', 'cotal'],
  ['node bin/cotal', `${process.execPath} ${COTAL}`],
])('%s ask in the background prints its reply, and leaves the modes alone', async (_, cotal) => {
  const ask = startedAtPrompt(`${cotal} ask --to answerer hello --as alice`, isPendingFor('answerer'));
  const ran = await inTerminal(
    `${ask}; cotal work --as answerer --reply --limit 1 -- tr a-z A-Z <script >log 2>&1; wait`,
  );
  expect(ran).toMatchObject({ echoes: true, shown: expect.stringContaining('HELLO') });
});

it('an ask in the background that is killed leaves the modes alone, and ends by that signal', async () => {
  const ask = startedAtPrompt('cotal ask --to absent hello --as alice', isPendingFor('absent'));
  const ran = await inTerminal(`${ask}; kill $!; wait $!; echo code $?`);
  expect(ran).toMatchObject({ echoes: true, shown: expect.stringContaining('code 143') });
});

const POST = 'cotal post --to worker job --as alice';
const WORK = `cotal work --as worker --limit 1 -- sh -c 'touch runs; until [ -e go ]; do sleep 0.05; done'`;

it.each([
  ['stays there', 'touch go; wait'],
  ['ends while the shell is busy', `sh -c "touch go; while ps -o stat= -p $! | grep -qv Z; do sleep 0.05; done"`],
  ['is brought to the foreground', `{ await '[ $(ps -o tpgid= -p $$) = '$!' ]'; touch go; } & fg %1`],
])('a worker that starts in the background and %s leaves the modes alone', async (_, end) => {
  const ran = await inTerminal(`${POST}; ${startedAtPrompt(WORK, '[ -e runs ]')}; ${end}`);
  expect(ran).toMatchObject({ echoes: true, shown: expect.stringContaining(': done') });
});

it('a worker under timeout in the background leaves the modes alone', async () => {
  const ran = await inTerminal(`${POST}; ${startedAtPrompt(`timeout 600 ${WORK}`, '[ -e runs ]')}; touch go; wait`);
  expect(ran).toMatchObject({ echoes: true, shown: expect.stringContaining(': done') });
});

it('a worker that is moved to the background leaves the modes alone', async () => {
  const work = `cotal work --as worker --limit 1 -- sh -c 'kill -STOP $PPID; until [ -e go ]; do sleep 0.05; done'`;
  const ran = await inTerminal(`${POST}; ${work}\nstty -echo; bg; touch go; wait`);
  expect(ran).toMatchObject({ echoes: false, shown: expect.stringContaining(': done') });
});

it('a session restores the modes that its program has changed', async () => {
  install(ws, 'claude', 'stty -echo && echo changed');
  const ran = await inTerminal('cotal session --as alice -- claude');
  expect(ran).toMatchObject({ echoes: true, shown: expect.stringContaining('changed') });
});
