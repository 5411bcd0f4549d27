/** Presses Tab in real shells that have loaded the output of `cotal completion`. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';

const SHELLS = [
  { shell: 'bash', flags: ['--norc'], load: 'source ~/script' },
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

it.each(SHELLS)('in $shell, Tab completes a file or a program where a command takes one', async (each) => {
  const ws = new Workstation();
  const [home, bin, project] = [ws.folder, join(ws.folder, 'bin'), join(ws.folder, 'project')];
  // Without its folder for generated completions, fish would start to read all manual pages in the background.
  const generated = ['.local/share', '.cache'].map((folder) => join(home, folder, 'fish/generated_completions'));
  for (const folder of [bin, join(project, 'nested'), ...generated]) mkdirSync(folder, { recursive: true });
  for (const name of ['main.backup', 'my old.backup', 'nested/inner.txt', 'handle.sh', '../bin/on-the-path']) {
    writeFileSync(join(project, name), '', { mode: 0o755 });
  }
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

  const got = {};
  const cases = { ...CASES, ...(each.shell !== 'fish' && AFTER_THE_FILE) };
  const lines = () => readFileSync(join(home, 'got'), 'utf8').split('\n').slice(0, -1);
  for (const [n, typed] of Object.keys(cases).entries()) {
    tmux('send-keys', '-l', `cotal ${typed}\r`);
    got[typed] = (await until(() => lines()[n], screen, 60_000)).replace(home, 'HOME');
  }
  expect(got).toEqual(cases);
});
