/** Runs `cotal session` with stand-ins for the applications. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { COTAL } from './cli.ts';
import { requireTool } from './tools.ts';
import { until } from './until.ts';
import type { Workstation } from './workstation.ts';

export const STAND_IN = `exec "${process.execPath}" "${fileURLToPath(new URL('stand-in.mjs', import.meta.url))}" "$@"`;

/** Makes lines of shell the application of this name. */
export function install(ws: Workstation, name: string, lines: string): void {
  if (lines.includes(STAND_IN)) requireTool('@modelcontextprotocol/client');
  mkdirSync(join(ws.folder, 'bin'), { recursive: true });
  writeFileSync(join(ws.folder, 'bin', name), `#!/bin/sh\n${lines}\n`, { mode: 0o755 });
}

/** Starts a line of shell in the workspace, with the applications of `install`. */
export function startLine(ws: Workstation, line: string, { env = {} } = {}) {
  const PATH = [join(ws.folder, 'bin'), dirname(COTAL), process.env.PATH].join(':');
  const child = spawn('sh', ['-c', `exec ${line}`], {
    cwd: ws.root,
    env: { ...process.env, PATH, COTAL_HOME: ws.home, GEMINI_CLI_HOME: ws.folder, TMPDIR: ws.folder, ...env },
    detached: true,
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const text = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr']) child[name].on('data', (bytes) => (text[name] += bytes));
  return {
    child,
    text,
    ended: once(child, 'close').then(([code]) => ({ code, ...text })),
    printed: (wanted: RegExp | string) =>
      until(
        () => text.stdout.match(wanted),
        () => text,
        120_000,
      ),
  };
}

/** A session of the stand-in, in which the test plays the model and the person. It has to be installed as `claude`. */
export function manualSession(ws: Workstation, name: string, options = '') {
  const session = startLine(ws, `cotal session --as ${name} ${options} -- claude --manual`);
  /** Each call waits for the next line of stdout with this start, and returns its rest. */
  const linesAfter = (start: string) => {
    let count = 0;
    return async () => {
      const at = count++;
      const find = () => session.text.stdout.match(new RegExp(`(?<=^${start}).*(?=\\n)`, 'gm'))?.[at];
      return until(find, () => session.text, 120_000);
    };
  };
  const nextResult = linesAfter('did: ');
  return {
    ...session,
    nextNotice: linesAfter('woken by plane3: '),
    /** Does one of the `actions` of the stand-in, such as `('call', 'inbox', {})`, and resolves with its result. */
    async does(...action: unknown[]) {
      session.child.stdin.write(`${JSON.stringify(action)}\n`);
      return JSON.parse(await nextResult());
    },
  };
}
