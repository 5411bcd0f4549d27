/** Presses Tab in real shells that have loaded the output of `cotal completion`. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

const SHELLS = [
  { shell: 'bash', flags: ['--norc'], load: 'eval "$(cat ~/script)"' },
  { shell: 'zsh', flags: ['-f'], load: 'autoload compinit; compinit -u -D; source ~/script' },
  { shell: 'fish', flags: ['--no-config'], load: 'source ~/script' },
];

/** What is typed, and the last argument that `cotal` then gets. */
const CASES = {
  'restore mai\t': 'main.backup',
  'restore my\t': 'my old.backup',
  'restore nes\t\t': 'nested/inner.txt',
  'restore nested/\t': 'nested/inner.txt',
  'restore ~/scr\t': 'HOME/script',
  'restore --js\t': '--json',
  'restore --space mai\t': 'mai',
  'restore --space main --json mai\t': 'main.backup',
  'adopt --server 127.0.0.1:4222 mai\t': 'main.backup',
  'adopt --server nats://me@host:4222 mai\t': 'main.backup',
  'work --as= --conc\t': '--concurrency',
  '--json backup mai\t': 'main.backup',
  'adopt --tls-ca=ca.pem mai\t': 'main.backup',
  'replay mai\t': 'main.backup',
  'hosted backup mai\t': 'main.backup',
  'hosted init nes\t\t': 'nested/inner.txt',
  'post --file my\t': 'my old.backup',
  'post --file=my\t': '--file=my old.backup',
  'post --file=nested/\t': '--file=nested/inner.txt',
  'post mai\t': 'mai',
  'up --durability=rel\t': '--durability=relaxed',
  'work --as bob --conc\t': '--concurrency',
  'work --as bob ./han\t': './handle.sh',
  'work --as bob -- ./han\t': './handle.sh',
  'work --as bob -- on-the-p\t': 'on-the-path',
  'work --as bob -- ./handle.sh --as mai\t': 'main.backup',
  'work --as bob -- ./handle.sh --conc\t': '--conc',
  'work --as bob -- ./handle.sh -- on-the-p\t': 'on-the-p',
  'session --as bob -- on-the-p\t': 'on-the-path',
};

/** After the file, Tab offers the options, and so inserts their common `--`. fish offers options only after a `-`. */
const AFTER_THE_FILE = { 'restore main.backup \t': '--', 'restore --json main.backup \t': '--' };

/** Names of programs that a shell would split, expand or run, if they were inserted as they are. */
const ODD_PROGRAMS = ['triage$(>ran)', 'spaced name', 'ticked`>ran`', 'listed;>ran', 'starred*', 'valued$HOME'];

/** Starts a shell that has loaded the completions. `enter` types a command, and returns the last argument that it got. */
async function openShell(each) {
  const ws = new Workstation();
  const [home, bin, project] = [ws.folder, join(ws.folder, 'bin'), join(ws.folder, 'project')];
  // Without its folder for generated completions, fish would start to read all manual pages in the background.
  const generated = ['.local/share', '.cache'].map((folder) => join(home, folder, 'fish/generated_completions'));
  for (const folder of [bin, join(project, 'nested'), ...generated]) mkdirSync(folder, { recursive: true });
  for (const name of ['main.backup', 'my old.backup', 'nested/inner.txt', 'handle.sh', '../bin/on-the-path']) {
    writeFileSync(join(project, name), '', { mode: 0o755 });
  }
  for (const name of [...ODD_PROGRAMS, 'plain_1.2+x']) writeFileSync(join(bin, name), '', { mode: 0o755 });
  writeFileSync(join(bin, 'cotal'), '#!/bin/sh\nfor last; do :; done\necho "$last" >> ~/got\n', { mode: 0o755 });
  writeFileSync(join(home, 'script'), (await ws.run(['completion', each.shell])).stdout);

  const env = { HOME: home, PATH: `${bin}:${process.env.PATH}` };
  const tmux = (...words: string[]) =>
    execFileSync('tmux', ['-f', '/dev/null', '-S', join(home, 'tmux'), ...words], { env, encoding: 'utf8' });
  const screen = () => tmux('capture-pane', '-p');
  onTestFinished(async () => {
    tmux('kill-server');
    await ws.dispose();
  });
  tmux('new-session', '-d', '-c', project, each.shell, ...each.flags);
  await until(() => screen().trim() !== '', 'a prompt', 60_000);
  tmux('send-keys', '-l', `${each.load}\r`);

  const lines = () => readFileSync(join(home, 'got'), 'utf8').split('\n').slice(0, -1);
  let entered = 0;
  const enter = async (typed: string) => {
    const n = entered++;
    tmux('send-keys', '-l', `cotal ${typed}\r`);
    return (await until(() => lines()[n], screen, 60_000)).replace(home, 'HOME');
  };
  return { enter, screen, project };
}

it.each(SHELLS)('in $shell, Tab completes a file or a program where a command takes one', async (each) => {
  const { enter } = await openShell(each);
  const got = {};
  const cases = { ...CASES, ...(each.shell !== 'fish' && AFTER_THE_FILE) };
  for (const typed of Object.keys(cases)) got[typed] = await enter(typed);
  expect(got).toEqual(cases);
});

it.each(SHELLS)('in $shell, the name of a program stays text: it is quoted, or not offered', async (each) => {
  const { enter, project } = await openShell(each);
  for (const name of ODD_PROGRAMS) {
    const typed = name.slice(0, 6);
    expect(await enter(`work -- ${typed}\t`)).toBe(each.shell === 'bash' ? typed : name);
  }
  expect(await enter('work -- plain_\t')).toBe('plain_1.2+x');
  expect(existsSync(join(project, 'ran'))).toBe(false);
});

it('the help and the script advise eval for bash, because source <(…) loads nothing in 3.2', async () => {
  const ws = new Workstation();
  onTestFinished(async () => void (await ws.dispose()));
  for (const word of ['--help', 'bash']) {
    const { stdout } = await ws.run(['completion', word]);
    expect(stdout.match(/\S+ \S+cotal completion bash\S+/g)).toEqual(['eval "$(cotal completion bash)"']);
  }
});

it('in a bash without compopt, such as 3.2, Tab prints no error', async () => {
  const { enter, screen } = await openShell({ ...SHELLS[0], load: `enable -n compopt; ${SHELLS[0].load}` });
  for (const words of ['restore', 'post --file', 'work']) expect(await enter(`${words} none\t`)).toBe('none');
  expect(await enter('work -- on-the-p\t')).toBe('on-the-path');
  expect(screen()).not.toContain('not found');
});
