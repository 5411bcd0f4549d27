/**
 * Asks the registry for known vulnerabilities of the locked dependencies. Exits 1 if there is one of
 * level high or above, and 75 if the registry does not answer, because then nothing is known.
 */
import { spawnSync } from 'node:child_process';
import { z } from 'zod';

const report = z.looseObject({ metadata: z.object({ vulnerabilities: z.record(z.string(), z.number()) }) });
const words = ['audit', '--json', '--package-lock-only', '--omit=dev'];
const ran = spawnSync('npm', words, { encoding: 'utf8', timeout: 60_000 });
let json: unknown;
try {
  json = JSON.parse(ran.stdout);
} catch {
  json = undefined;
}
const read = report.safeParse(json);
if (read.success) {
  const { high = 0, critical = 0, ...others } = read.data.metadata.vulnerabilities;
  process.stdout.write(`${JSON.stringify({ audited: true, high, critical, ...others })}\n`);
  process.exitCode = high + critical > 0 ? 1 : 0;
} else {
  process.stdout.write('• audit: the registry did not answer; vulnerabilities of the dependencies are unknown\n');
  process.exitCode = 75;
}
