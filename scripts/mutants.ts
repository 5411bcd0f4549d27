/**
 * Mutation tests of the machines: changes one thing in a machine at a time, and checks that the path tests notice.
 *
 *   npm run probe -- mutants [--machine NAME] [--json] [--list] [--quick]
 *
 * - `killed`: an invariant was violated, or a check for unreachable states, dead ends or crashes.
 * - `killedByGoldenOnly`: only the golden table differs, which shows a change but not whether it is wrong.
 * - `survivors`: nothing noticed the mutant. It is explained if the samples give a reason (`equivalent`).
 *
 * `--quick` finds the same survivors, but counts a mutant as killed at its first step that the golden table lacks.
 *
 * The last line of `--json` has the totals. Exits 1 if a survivor is not explained, or if a reason is given for a
 * mutant that does not survive.
 */
import { parseArgs } from 'node:util';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { catalogue } from '../src/machines/catalogue.ts';
import { samplesFor } from '../test/support/paths/catalogue.ts';
import { faultsOf } from '../test/support/paths/checks.ts';
import { goldenTable } from '../test/support/paths/golden.ts';
import { explore } from '../test/support/paths/graph.ts';
import { mutantsOf } from '../test/support/paths/mutants.ts';
import { type MutantResult, quickly, testMutant } from '../test/support/paths/mutation-test.ts';

/** A part of the work: some mutants of one machine, by their index. */
interface Share {
  readonly machine: string;
  readonly places: readonly number[];
  readonly isQuick: boolean;
}

async function subjectOf(name: string) {
  const entry = catalogue.find((each) => each.name === name);
  const samples = entry === undefined ? undefined : await samplesFor(entry);
  if (entry === undefined || samples === undefined) throw new Error(`${name} has no samples`);
  return { entry, samples, mutants: mutantsOf(entry.machine, samples.untaken ?? {}) };
}

/** The machine as it is. If it fails its own tests, every mutant would count as killed. */
function originalOf({ entry, samples }: Awaited<ReturnType<typeof subjectOf>>) {
  const graph = explore(entry.machine, samples);
  const [fault] = faultsOf(graph);
  if (fault !== undefined) throw new Error(`${entry.name} is red as it is: ${fault}`);
  return { golden: goldenTable(entry.name, graph), graph };
}

async function testShare({ machine, places, isQuick }: Share): Promise<MutantResult[]> {
  const subject = await subjectOf(machine);
  const { samples, mutants } = subject;
  const { golden, graph } = originalOf(subject);
  const quick = isQuick ? quickly(graph) : undefined;
  return places.flatMap((place) => {
    const mutant = mutants[place];
    return mutant === undefined ? [] : [testMutant(mutant, samples, golden, quick)];
  });
}

/** Distributes the shares over two worker threads. */
async function testAll(shares: readonly Share[], done: (share: Share, results: readonly MutantResult[]) => void) {
  const waiting = [...shares];
  const work = (worker: Worker) =>
    new Promise<void>((resolve, reject) => {
      let current: Share | undefined;
      const next = () => {
        current = waiting.shift();
        if (current === undefined) void worker.terminate().then(() => resolve());
        else worker.postMessage(current);
      };
      worker.on('message', (results: readonly MutantResult[]) => {
        if (current !== undefined) done(current, results);
        next();
      });
      worker.once('error', reject);
      next();
    });
  // The garbage of a traversal is many small objects of a short life.
  const resourceLimits = { maxYoungGenerationSizeMb: 192 };
  await Promise.all([0, 1].map(() => work(new Worker(new URL(import.meta.url), { resourceLimits }))));
}

async function main(): Promise<void> {
  const flag = { type: 'boolean' } as const;
  const options = { json: flag, list: flag, quick: flag, machine: { type: 'string' } } as const;
  const { values } = parseArgs({ options });
  const names = catalogue
    .map(({ name }) => name)
    .filter((name) => values.machine === undefined || name === values.machine);
  if (names.length === 0) {
    process.stderr.write(
      `✗ there is no machine "${values.machine}": ${catalogue.map(({ name }) => name).join(', ')}\n`,
    );
    process.exitCode = 64;
    return;
  }
  const shares: Share[] = [];
  const reasons = new Map<string, Readonly<Record<string, string>>>();
  for (const machine of names) {
    const { samples, mutants } = await subjectOf(machine);
    reasons.set(machine, samples.equivalent ?? {});
    // Each share explores the original first, so only a single machine is split between the threads.
    const parts = names.length === 1 ? 2 : 1;
    for (let part = 0; part < parts; part++) {
      const places = [...mutants.keys()].filter((place) => place % parts === part);
      shares.push({ machine, places, isQuick: values.quick === true });
    }
  }
  const results = new Map<string, MutantResult[]>(names.map((name) => [name, []]));
  await testAll(shares, ({ machine }, some) => results.get(machine)?.push(...some)).catch((error: Error) => {
    process.stderr.write(`✗ ${error.message}\n`);
    process.exit(1);
  });

  const total = { mutants: 0, killed: 0, killedByGoldenOnly: 0, survivors: 0, unexplained: 0 };
  const say = (line: string) => process.stdout.write(`${line}\n`);
  for (const [machine, all] of results) {
    const withStatus = (status: MutantResult['status']) =>
      all.filter((result) => result.status === status).map(({ mutant }) => mutant);
    const [killed, golden, survivors] = [withStatus('killed'), withStatus('golden'), withStatus('survived')];
    const explained = reasons.get(machine) ?? {};
    const unexplained = survivors.filter((mutant) => !(mutant in explained));
    const pointless = Object.keys(explained).filter((mutant) => !survivors.includes(mutant));
    total.mutants += all.length;
    total.killed += killed.length + golden.length;
    total.killedByGoldenOnly += golden.length;
    total.survivors += survivors.length;
    total.unexplained += unexplained.length + pointless.length;
    if (values.json) {
      const figures = {
        mutants: all.length,
        killed: killed.length + golden.length,
        killedByGoldenOnly: golden.length,
        survivors: survivors.length,
        unexplained: unexplained.length,
      };
      say(JSON.stringify({ machine, ...figures, names: { golden, survivors, unexplained } }));
    } else {
      say(
        `${machine}: ${all.length} mutants, ${killed.length} killed, ${golden.length} by the golden table only, ${survivors.length} survive`,
      );
      if (values.list)
        for (const { mutant, fault } of all)
          if (fault !== undefined) say(`  ✓ ${mutant}\n      ${fault.split('\n')[0]}`);
      for (const mutant of golden) say(`  ~ ${mutant}`);
      for (const mutant of survivors) say(`  ✗ ${mutant}${mutant in explained ? ` (${explained[mutant]})` : ''}`);
    }
    for (const mutant of pointless)
      process.stderr.write(`✗ ${machine}: a reason is written for what does not survive: ${mutant}\n`);
  }
  say(
    values.json
      ? JSON.stringify(total)
      : `in all: ${Object.entries(total)
          .map(([key, n]) => `${n} ${key}`)
          .join(', ')}`,
  );
  process.exitCode = total.unexplained === 0 ? 0 : 1;
}

if (isMainThread) await main();
else parentPort?.on('message', async (share: Share) => parentPort?.postMessage(await testShare(share)));
