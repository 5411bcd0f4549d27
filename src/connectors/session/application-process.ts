/** The process of a session's application. It has our terminal, gets our signals, and does not outlive us. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { STOP_SIGNALS } from '../../services/local/processes/signals.ts';

const PASSED_ON: readonly NodeJS.Signals[] = [...STOP_SIGNALS, 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'];
const OF_KEYS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGQUIT'];

/** A shell waits for a line on a pipe that only we hold. If the pipe ends without one, we were killed. */
const KEEPER = 'read -r line || { kill -TERM "$1"; rm -rf "$2"; }';

/** Whether keys send signals, which the application then gets by itself. In raw mode, Ctrl-C is only a character. */
function keysSendSignals(): boolean {
  const { stdout } = spawnSync('stty', ['-a'], { stdio: ['inherit', 'pipe', 'ignore'], encoding: 'utf8' });
  return /\sisig\s/.test(stdout ?? '');
}

/**
 * Resolves with the exit code, as a shell reports it.
 * @param folder Is removed if this process is killed.
 * @throws Plane3Error `session.program` if the application cannot be started.
 */
export async function runApplication(
  [program = '', ...words]: readonly string[],
  env: NodeJS.ProcessEnv,
  folder: string,
): Promise<number> {
  const passOn = (signal: NodeJS.Signals): void => {
    if (!(OF_KEYS.includes(signal) && keysSendSignals())) child.kill(signal);
  };
  for (const signal of PASSED_ON) process.on(signal, passOn);
  const child = spawn(program, words, { env, stdio: 'inherit' });
  const dismissKeeper = child.pid === undefined ? undefined : startKeeper(child.pid, folder);
  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals];
    return code ?? 128 + constants.signals[signal];
  } catch (error) {
    throw new Plane3Error('session.program', { program, reason: messageOf(error) }, { cause: error });
  } finally {
    await dismissKeeper?.();
    for (const signal of PASSED_ON) process.off(signal, passOn);
  }
}

function startKeeper(pid: number, folder: string): () => Promise<unknown> {
  const keeper = spawn('/bin/sh', ['-c', KEEPER, 'cotal-session', String(pid), folder], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const ended = once(keeper, 'exit').catch(() => {});
  keeper.stdin?.on('error', () => {});
  return () => {
    keeper.stdin?.end('\n');
    return ended;
  };
}
