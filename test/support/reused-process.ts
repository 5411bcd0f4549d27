/**
 * Most of a short command's time is its start. After `reuseProcess()` at the top of a test file, `run` of `Workstation`
 * and of `cotalOf` gives such commands to a process that stays. `start` and `shell` always begin a new one.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { tmpdir } from 'node:os';

/** Commands that end by themselves, and that others do not look for. */
const SHORT =
  /^(agent|answer|ask|backup|channel|cluster|doctor|down|history|inbox|inspect|job|join|leave|members|parked|pending|post|purge|reconcile-gate|repair|replay|restore|skip|status|timer|usage|hosted workspace) /;

const DETACHED = /^up (.* )?--detach /;

/** Other variables may be read only when a process starts. */
const READ_BY_EACH = /^COTAL_(AS|DELIVERY_\w+|MANAGER_\w+|NATS_SERVER|SPACE|ROOT)$/;

/** Later files in this process find them too. */
const idle: ChildProcess[] = [];
let isOn = false;

export function reuseProcess(): void {
  isOn = true;
}

export function endReuse(): void {
  isOn = false;
}

export const idleProcesses = (): number => idle.length;

/** `env` has the variables that a test sets for this command. */
export const isReused = (words: readonly unknown[], env: object = {}): boolean =>
  isOn &&
  [SHORT, DETACHED].some((pattern) => pattern.test(`${words.join(' ')} `)) &&
  Object.keys(env).every((name) => READ_BY_EACH.test(name));

/** It ends with this process. */
const startHost = (): ChildProcess =>
  fork(new URL('command-host.ts', import.meta.url), {
    cwd: tmpdir(),
    execArgv: ['--conditions=plane3-source', '--preserve-symlinks'],
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });

export async function runReused(words: readonly string[], { cwd, env }: { cwd: string; env: NodeJS.ProcessEnv }) {
  const host = idle.pop() ?? startHost();
  const mark = randomUUID();
  const text = { stdout: '', stderr: '' };
  const done = new AbortController();
  const marked = (['stdout', 'stderr'] as const).map(
    (name) =>
      new Promise<void>((resolve) => {
        const hear = (chunk: string) => {
          text[name] += chunk;
          if (text[name].endsWith('\n') && text[name].includes(mark)) resolve();
        };
        host[name].setEncoding('utf8').on('data', hear);
        done.signal.addEventListener('abort', () => host[name].off('data', hear));
      }),
  );
  host.send({ words, cwd, env, mark });
  await Promise.race([Promise.all(marked), once(host, 'close', { signal: done.signal })]);
  done.abort();
  const [stdout = '', code] = text.stdout.split(mark);
  if (code !== undefined) idle.push(host);
  return { code: code === undefined ? host.exitCode : Number(code), stdout, stderr: text.stderr.split(mark)[0] ?? '' };
}
