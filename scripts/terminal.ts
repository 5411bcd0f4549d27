/**
 * `npm run generate -- terminal` runs the README's first example on a temporary mesh, and draws the commands and what they
 * print as `docs/terminal.svg`. The picture begins after `cotal up`, whose port and pids belong to this machine.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { findNatsServer } from '../src/services/local/broker/nats-binary.ts';

const [MARGIN, BAR, LINE, CHARACTER] = [20, 36, 22, 8.5];
const COLOURS: Readonly<Record<string, string>> = { $: '#ffffff', '✓': '#7ee787', '•': '#9198a1', ' ': '#9198a1' };
const ANSWER = '#f2cc60';

const example = /^bin\/cotal up .*\n((?:bin\/cotal .*\n)+)/m.exec(readFileSync('README.md', 'utf8'))?.[1];
if (example === undefined) throw new Error('README.md has no example that begins with "bin/cotal up"');
const commands = example.replace(/^bin\/| +#.*/gm, '').trim();

const server = await findNatsServer({ progress: (line) => process.stderr.write(`• ${line}\n`) });
const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'plane3-terminal-')));
const PATH = `${resolve('bin')}:${process.env.PATH}`;
const env = {
  ...process.env,
  PATH,
  COTAL_ROOT: '',
  COTAL_HOME: join(cwd, 'home'),
  COTAL_NATS_SERVER: server.path,
  NO_COLOR: '1',
};

let screen = '';
/** Resolves when the command has ended, or with `&` when it has first printed something. */
async function type(command: string): Promise<{ ended: Promise<unknown[]> }> {
  screen += `$ ${command}\n`;
  const child = spawn('sh', ['-c', `${command.replace(/ &$/, '')} 2>&1`], { cwd, env });
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    screen += text;
  });
  const ended = once(child, 'close');
  await Promise.race([ended, ...(command.endsWith('&') ? [once(child.stdout, 'data')] : [])]);
  return { ended };
}

function cotal(...words: string[]): void {
  const { status, stderr } = spawnSync('cotal', words, { cwd, env, encoding: 'utf8' });
  if (status !== 0) throw new Error(`cotal ${words.join(' ')}: ${stderr}`);
}

cotal('up', '--detach', '--port', '0', '--root', cwd);
try {
  const typed = [];
  for (const command of commands.split('\n')) typed.push(await type(command));
  for (const { ended } of typed) if ((await ended)[0] !== 0) throw new Error(`a command has failed:\n${screen}`);
} finally {
  cotal('down');
  rmSync(cwd, { recursive: true });
}

const lines = screen.replaceAll(`${cwd}/`, '').trimEnd().split('\n');
const width = Math.ceil(2 * MARGIN + CHARACTER * Math.max(...lines.map((line) => line.length)));
const height = BAR + MARGIN + LINE * lines.length;
const rows = lines.map((line, n) => {
  const text = line.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll(' ', '&#160;');
  return `<text x="${MARGIN}" y="${BAR + LINE * (n + 1)}" fill="${COLOURS[line.charAt(0)] ?? ANSWER}">${text}</text>`;
});
writeFileSync(
  'docs/terminal.svg',
  `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" font-family="ui-monospace, Menlo, 'DejaVu Sans Mono', monospace" font-size="14">
<title>The first example of the README, in a terminal</title>
<rect width="${width}" height="${height}" rx="8" fill="#0d1117"/>
${[0, 1, 2].map((n) => `<circle cx="${MARGIN + 6 + 20 * n}" cy="${MARGIN}" r="6" fill="#3d444d"/>`).join('')}
${rows.join('\n')}
</svg>
`,
);
process.stdout.write('docs/terminal.svg written\n');
