/**
 * `npm run -s probe -- failover [--times 20] [--ttl 30000] [--json] [--keep]` kills the serving daemon repeatedly, with a
 * standby running, and measures how long no daemon serves. Exits 1 if a post was lost, or if a takeover took longer than the
 * life of the lease plus two seconds. `--keep` saves the figures in `bench/results/`.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { commitNow, machine, record } from '../bench/record.ts';
import { failovers } from '../test/support/failovers.ts';

const { values } = parseArgs({
  options: {
    times: { type: 'string', default: '20' },
    ttl: { type: 'string', default: '30000' },
    json: { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false },
  },
});
const whole = (name: string, text: string, least: number): number => {
  if (/^\d{1,7}$/.test(text) && Number(text) >= least) return Number(text);
  process.stderr.write(`failover: --${name} is "${text}", not a whole number of at least ${least}\n`);
  process.exit(64);
};
const times = whole('times', values.times, 1);
const leaseTtlMs = whole('ttl', values.ttl, 1_000);
const folder = mkdtempSync(join(tmpdir(), 'plane3-failover-'));
const say = (line: string) => void process.stderr.write(`${line}\n`);
const start = values.keep ? { commit: commitNow(), on: await machine() } : undefined;
const { takeoverMs, ...counts } = await failovers({ folder, times, leaseTtlMs, say });
const sorted = [...takeoverMs].sort((a, b) => a - b);
const worstMs = sorted.at(-1) ?? 0;
const figures = { times, leaseTtlMs, worstMs, medianMs: sorted[sorted.length >> 1] ?? 0, takeoverMs, ...counts };
process.stdout.write(`${JSON.stringify(figures, undefined, values.json ? undefined : 1)}\n`);
const command = `npm run -s probe -- failover --times ${times} --ttl ${leaseTtlMs} --json --keep`;
if (start !== undefined) say(`kept: ${record('failover', { ...start, command, figures })}`);
const good = counts.lost.length === 0 && worstMs <= leaseTtlMs + 2_000;
if (good) rmSync(folder, { recursive: true, force: true });
else say(`kept: ${folder}`);
process.exit(good ? 0 : 1);
