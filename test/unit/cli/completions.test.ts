import { spawnSync } from 'node:child_process';
import { beforeAll, describe, expect, it } from 'vitest';
import { commands as all } from '../../../src/cli/commands.ts';
import { addCommands, createProgram } from '../../../src/cli/program.ts';
import { Frame } from '../../../src/cli/shared/frame.ts';
import { Output } from '../../../src/cli/shared/output.ts';
import { type CommandInfo, everyCommand } from '../../../src/cli/tools/command-info.ts';
import { completionsFor, shells } from '../../../src/cli/tools/completions.ts';

const frame = new Frame({ out: new Output({ json: true }), shared: () => ({}), commands: all });
let commands: CommandInfo[] = [];
beforeAll(async () => {
  commands = await everyCommand(createProgram(), frame);
  // Every command is loaded, and with them nearly everything there is.
});

/** What bash offers after these words, the last of which is under the cursor. */
function offered(...words: string[]): string[] {
  const script = `${completionsFor('bash', commands)}
COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); compopt() { :; }; _cotal; printf '%s\\n' "\${COMPREPLY[@]}"`;
  const run = spawnSync('bash', ['--norc', '-c', script, 'bash', 'cotal', ...words], { encoding: 'utf8' });
  expect(run.stderr).toBe('');
  return run.stdout.trim().split('\n');
}

/** Help of a command, as a person sees it. */
async function helpOf(...path: string[]): Promise<string> {
  let text = '';
  const program = createProgram().configureOutput({
    writeOut: (part) => {
      text += part;
    },
  });
  addCommands(program, frame);
  await program.parseAsync([...path, '--help'], { from: 'user' }).catch(() => {});
  return text;
}

describe('completions', () => {
  it('bash completion offers commands, subcommands, options and option values', () => {
    expect(offered('')).toContain('up');
    expect(offered('agent', '')).toEqual(expect.arrayContaining(['add', 'list', '--json']));
    expect(offered('agent', '')).not.toContain('up');
    expect(offered('up', '--dur')).toEqual(['--durability']);
    expect(offered('up', '--durability', '')).toEqual(['strict', 'relaxed']);
    expect(offered('down', 'del')).toEqual(['delivery']);
    expect(offered('--json', 'channel', 's')).toEqual(['set']);
    expect(offered('deliver', '--la')).toEqual(['']);
    // The port may be left out.
    expect(offered('up', '--inspect', '--dur')).toEqual(['--durability']);
  });

  it('shell completion offers files for an option that takes a path', () => {
    const dev = commands.find(({ path }) => path.join(' ') === 'hosted dev');
    expect(dev?.options.find(({ long }) => long === '--persist-to')?.takes).toBe('file');
  });

  it.each(shells)('the %s completion script has every command and every option', (shell) => {
    const script = completionsFor(shell, commands);
    for (const { path, options } of commands) {
      expect(script).toContain(path.join(' '));
      for (const { long } of options) expect(script).toContain(shell === 'fish' ? `-l ${long.slice(2)}` : long);
    }
  });

  it('completion scripts escape quotes and shell syntax in command summaries', () => {
    const [first] = commands;
    if (first === undefined) throw new Error('there are no commands');
    const nasty = { ...first, below: [{ name: 'x', about: `it's "so" $(touch no) \`such\` a:b` }] };
    const script = `${completionsFor('bash', [nasty])}\ntrue`;
    expect(spawnSync('bash', ['--norc', '-c', script], { encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
    expect(completionsFor('fish', [nasty])).toContain(`-d 'it'\\''s "so"`);
  });
});

describe('--help', () => {
  it('the --help of every command has a usage line and examples', async () => {
    expect(commands.length).toBeGreaterThan(20);
    for (const { path } of commands) {
      const help = await helpOf(...path);
      expect(help, path.join(' ')).toContain('Examples:\n  $ ');
      expect(help, path.join(' ')).toContain('Usage: cotal');
    }
  }, 120_000);
});
