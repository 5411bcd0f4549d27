/** Makes each sync of the brokers and of Redis take longer, through the script `slow-broker`. Needs Linux and strace. */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { findNatsServer } from '../src/services/local/broker/nats-binary.ts';

const SLOW_BROKER = fileURLToPath(new URL('slow-broker', import.meta.url));

export const hasStrace = (): boolean => spawnSync('strace', ['--version']).status === 0;

/** Applies to every broker that this process or a child of it starts from now on. */
export async function delaySyncs(ms: number): Promise<void> {
  const { path } = await findNatsServer();
  Object.assign(process.env, { REAL_NATS_SERVER: path, SYNC_MS: String(ms), COTAL_NATS_SERVER: SLOW_BROKER });
}

/** How to start another server, so that it has the same disk as the brokers. */
export function onSameDisk(program: string): { program: string; env: NodeJS.ProcessEnv } {
  if (process.env.COTAL_NATS_SERVER !== SLOW_BROKER) return { program, env: process.env };
  return { program: SLOW_BROKER, env: { ...process.env, REAL_NATS_SERVER: program } };
}
