/**
 * Runs the integration tests on the default nats-server and on each binary in NATS_SERVERS, a list like PATH. Prints one
 * line for each. Exits 1 if a test failed or a server was not available. Arguments are passed to vitest.
 *
 *   NATS_SERVERS=./nats-server-2.15.3 npm run probe -- broker-matrix test/integration/nats/provision.test.ts
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { z } from 'zod';
import { findNatsServer, type NatsServer } from '../src/services/local/broker/nats-binary.ts';

const reportSchema = z.object({ numPassedTests: z.number(), numFailedTests: z.number(), success: z.boolean() });
const say = (line: string) => process.stdout.write(`${line}\n`);
const progress = (line: string) => process.stderr.write(`• ${line}\n`);

const { COTAL_NATS_SERVER: _, ...env } = process.env;
const others = (env.NATS_SERVERS ?? '').split(delimiter).filter(Boolean);

function run(server: NatsServer): boolean {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-matrix-'));
  const report = join(folder, 'report.json');
  const started = performance.now();
  try {
    spawnSync(
      'vitest',
      [
        ...['run', '--reporter=default', '--reporter=json', `--outputFile.json=${report}`],
        ...(process.argv.length > 2 ? process.argv.slice(2) : ['test/integration/']),
      ],
      { stdio: ['ignore', 2, 2], env: { ...env, COTAL_NATS_SERVER: server.path } },
    );
    const { numPassedTests, numFailedTests, success } = reportSchema.parse(JSON.parse(readFileSync(report, 'utf8')));
    const seconds = ((performance.now() - started) / 1000).toFixed(1);
    say(
      `${success ? '✓' : '✗'} nats-server ${server.version} (${server.source}): ${numPassedTests} passed, ${numFailedTests} failed (${seconds} s)`,
    );
    return success;
  } catch (error) {
    say(`✗ nats-server ${server.version} (${server.source}): no report (${String(error)})`);
    return false;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

let good = true;
for (const path of [undefined, ...others.map((other) => resolve(other))]) {
  try {
    good = run(await findNatsServer({ env: { ...env, COTAL_NATS_SERVER: path }, progress })) && good;
  } catch (error) {
    say(`✗ ${error instanceof Error ? error.message : String(error)}`);
    good = false;
  }
}
process.exitCode = good ? 0 : 1;
