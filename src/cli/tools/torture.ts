/**
 * `cotal torture`: injects faults into a temporary mesh, and checks that no post was lost or leaked, and that work
 * went on. Touches nothing else on this machine.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { firstIssue } from '../../domain/wire/message.ts';
import { findNatsServer } from '../../services/local/broker/nats-binary.ts';
import { decodeText } from '../../services/local/workspace/files.ts';
import type { FindingKind } from '../../torture/checker/finding.ts';
import type { Verdict } from '../../torture/checker/verdict.ts';
import { whyNoDisk } from '../../torture/disk.ts';
import { isPlant, plantFile, plants } from '../../torture/plants.ts';
import { LEASE_TTL_MS, run } from '../../torture/run.ts';
import { needsDisk, type Script, scriptOf, scriptSchema } from '../../torture/schedule.ts';
import { shrink } from '../../torture/shrink.ts';
import { duration, integerIn } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { Progress } from '../shared/progress.ts';
import { plural } from '../shared/table.ts';

interface Options {
  readonly seed?: number;
  readonly minutes: number;
  readonly servers: number;
  readonly script?: string;
  readonly keep?: string;
  readonly shrink?: number;
  readonly plant?: string;
  readonly drain: number;
}

const MINUTE_MS = 60_000;

export const define: Define = (command, frame) => {
  command
    .option('--seed <n>', 'seed of the run (default: random, and printed)', integerIn('--seed', 0))
    .option('--minutes <n>', 'how long to inject faults', minutes, 1)
    .option('--servers <n>', 'number of nats-servers: 1, or 3 for a cluster', servers, 1)
    .option('--script <file>', 'repeat the faults of this script instead of random ones')
    .option('--keep <dir>', 'keep logs in this directory (default: a temporary one, only after a failure)')
    .option(
      '--shrink <minutes>',
      'after a failure, search for a shorter script that still fails, for this long',
      duration('--shrink', 'min', 1),
    )
    .option(
      '--drain <seconds>',
      'longest time to wait at the end for all posts to arrive',
      duration('--drain', 's', 1),
      120,
    )
    .option(
      '--plant <fault>',
      `run daemons or clients with a deliberate bug, to test the checker: ${plants.join(', ')}`,
    )
    .action(frame.action(torture));
  examples(
    command,
    'cotal torture --seed 7 --minutes 10 --json',
    'cotal torture --seed 7 --servers 3',
    'cotal torture --script found.json',
  );
};

const minutes = (text: string): number => {
  const value = Number(text);
  if (/^\d{1,4}(\.\d{1,3})?$/.test(text) && value > 0) return value;
  return duration('--minutes', 'min', 0.001, 9999)(text);
};
const servers = (text: string): number => {
  if (text === '1' || text === '3') return Number(text);
  throw new Plane3Error('flag.word', { name: '--servers', input: text, words: '1, 3' });
};

async function torture(call: Call, options: Options): Promise<0 | 1> {
  const { out } = call;
  if (options.plant !== undefined && !isPlant(options.plant)) {
    throw new Plane3Error('flag.word', { name: '--plant', input: options.plant, words: plants.join(', ') });
  }
  const planned = options.script === undefined ? seeded(options) : readScript(options.script);
  const noDisk = planned.steps.some(needsDisk) ? whyNoDisk() : undefined;
  const script =
    noDisk === undefined ? planned : { ...planned, steps: planned.steps.filter((step) => !needsDisk(step)) };
  const leftOut = planned.steps.length - script.steps.length;
  if (noDisk !== undefined) {
    const reason = `faults of the disk need the right to mount, mkfs.ext4 and perl (${noDisk})`;
    if (options.script !== undefined) throw new Plane3Error('torture.script', { path: options.script, reason });
    out.remark(`! ${plural(leftOut, 'fault')} left out: ${reason}`);
  }
  await findNatsServer({ progress: (line) => out.remark(`• ${line}`) });
  const folder = options.keep === undefined ? mkdtempSync(join(tmpdir(), 'cotal-torture-')) : resolve(options.keep);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const progress = new Progress();
  const say = (line: string) => (process.stderr.isTTY === true ? progress.say(line) : undefined);
  const play = (next: Script, name: string) => {
    const runFolder = join(folder, name);
    mkdirSync(runFolder, { recursive: true, mode: 0o700 });
    const planted = options.plant === undefined || !isPlant(options.plant) ? [] : [plantFile(options.plant)];
    return run({
      script: next,
      folder: runFolder,
      planted,
      drainMs: options.drain * 1_000,
      say,
      signal: call.stopped(),
    });
  };
  const began = Date.now();
  let told: { verdict: Verdict; server: string };
  try {
    told = await play(script, 'run');
  } catch (error) {
    if (!call.stopped().aborted) {
      const facts = { seed: script.seed, reason: messageOf(error), folder };
      throw new Plane3Error('torture.no-verdict', facts, { cause: error });
    }
    if (options.keep === undefined) rmSync(folder, { recursive: true, force: true });
    throw error;
  } finally {
    progress.stop();
  }
  const { verdict, server } = told;
  const seconds = Math.round((Date.now() - began) / 1_000);
  for (const { charge, what } of verdict.findings) out.remark(`✗ ${charge}: ${what}`);
  let kept = options.keep === undefined ? undefined : folder;
  if (!verdict.clean) {
    kept = folder;
    let shortest: Script = { ...script, found: verdict.findings[0]?.what ?? '' };
    if (options.shrink !== undefined) {
      const end = Date.now() + options.shrink * MINUTE_MS;
      let tries = 0;
      shortest = await shrink({
        script: shortest,
        charges: charged(verdict),
        play: (next) =>
          play(next, `shrink.${++tries}`).then(
            (result) => result.verdict,
            () => void call.stopped().throwIfAborted(),
          ),
        deadline: () => Date.now() > end,
        say: (line) => out.remark(`• ${line}`),
      });
    }
    const path = join(folder, 'script.json');
    writeFileSync(path, `${JSON.stringify(shortest, undefined, 1)}\n`);
    out.remark(`• script: ${path} (${shortest.steps.length} steps)`);
  } else if (kept === undefined) rmSync(folder, { recursive: true, force: true });
  const { findings: _findings, charges, clean, ...counts } = verdict;
  out.answer(
    {
      seed: script.seed,
      verdict: clean ? 'clean' : 'failed',
      lost: charges.lost,
      unauthorized: charges.unauthorized,
      doubleServing: charges['double-serving'],
      misordered: charges.misordered,
      unexplained: charges.unexplained + charges.duplicate,
      unsettled: charges.unsettled,
      stalled: charges.stalled,
      mismatched: charges.mismatched,
      ...counts,
      leftOut,
      seconds,
      server,
      servers: script.servers,
      ...(kept === undefined ? {} : { kept }),
    },
    textOf(script, verdict, seconds, out.paint(clean ? 'green' : 'red', clean ? '✓ clean' : '✗ failed')),
  );
  return clean ? 0 : 1;
}

const charged = ({ findings }: Verdict): FindingKind[] => [...new Set(findings.map(({ charge }) => charge))];

function textOf({ seed }: Script, verdict: Verdict, seconds: number, word: string): string {
  const { posts, surfaced, faults, duplicates, reasons, refusals, answers, resumedMs } = verdict;
  const why = Object.entries(reasons)
    .map(([reason, count]) => `${count} ${reason}`)
    .join(', ');
  return [
    `${word}: seed ${seed}, ${seconds} s`,
    `${posts} posts, ${surfaced} read, ${faults} faults, ${refusals} refusals, ${duplicates} duplicates${why === '' ? '' : ` (${why})`}`,
    ...(answers === 0 || verdict.charges.stalled > 0
      ? []
      : [`${answers} questions answered; work resumed within ${Math.ceil(resumedMs / 1_000)} s`]),
  ].join('\n');
}

function seeded({ seed = Math.floor(Math.random() * 2 ** 31), minutes, servers }: Options): Script {
  return scriptOf({ seed, minutes, servers, leaseTtlMs: LEASE_TTL_MS });
}

function readScript(path: string): Script {
  let text: string;
  try {
    text = decodeText(readFileSync(path));
  } catch (error) {
    throw new Plane3Error('torture.script', { path, reason: messageOf(error) });
  }
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    throw new Plane3Error('torture.script', { path, reason: 'it is not JSON' });
  }
  const read = scriptSchema.safeParse(json);
  if (!read.success) throw new Plane3Error('torture.script', { path, reason: firstIssue(read.error) });
  return read.data;
}
