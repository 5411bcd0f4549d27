/**
 * A question of 200 bytes and its answer: `agent.ask()` to a read loop, to `agent.work()` and to
 * `cotal work --reply -- cat`, beside the same exchange by hand and beside BullMQ.
 * Figures and ratios are medians of runs that take turns.
 * The part `trees` has requests with child jobs. The part `history` compares a full history with an empty one.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Agent } from 'plane3/client';
import { inFullHistory } from './ask/history.ts';
import { LANES, onBullmq, onPlane3, type Place, type System } from './ask/systems.ts';
import { trees } from './ask/trees.ts';
import type { Asked, Bench } from './bench.ts';
import { median, rounded } from './figures.ts';
import { heldBy } from './processes.ts';

const TURNS = 5;
const AT_ONCE = 1_000;
type Figures = Record<string, number>;

let questions = 0;

/** Asks so many questions, with `lanes` of them under way. */
async function load({ ask, settled, pids }: System, count: number, lanes: number): Promise<Figures> {
  // Entries are removed a moment after their confirmation, which must not fall into the next run.
  await pause(600);
  const before = Object.entries(pids).map(([name, pid]) => ({ name, pid, ...heldBy(pid) }));
  const [took, began] = [[] as number[], performance.now()];
  let left = count;
  const lane = async (): Promise<void> => {
    while (left-- > 0) {
      const [text, at] = [`question ${questions++} `.padEnd(200, 'x'), performance.now()];
      if ((await ask(text)) !== text) throw new Error(`a wrong answer to ${text}`);
      took.push(performance.now() - at);
    }
  };
  await Promise.all(Array.from({ length: lanes }, lane));
  await settled?.();
  const perSecond = (count * 1_000) / (performance.now() - began);
  const times = before.map(({ name, pid, cpuMs }) => [`${name}Us`, ((heldBy(pid).cpuMs - cpuMs) * 1_000) / count]);
  return { perSecond, latencyMs: median(took), ...Object.fromEntries(times) };
}

/** The heap that each of so many open questions takes, in KiB. Their recipient does not read. */
async function heapOfOpen(asker: Agent, count: number): Promise<number> {
  setFlagsFromString('--expose-gc');
  const heap = (): number => runInNewContext('gc')() ?? process.memoryUsage().heapUsed;
  const [before, stops] = [heap(), Array.from({ length: count }, () => new AbortController())];
  const stored = ({ signal }: AbortController) =>
    new Promise((onAsked, fail) => asker.ask({ to: 'away', text: 'well?' }, { signal, onAsked }).catch(fail));
  await Promise.all(stops.map(stored));
  const bytes = heap() - before;
  for (const stop of stops) stop.abort();
  await pause(100);
  return rounded(bytes / count / 1_024, 1);
}

async function speed(
  place: Place,
  plane3: Awaited<ReturnType<typeof onPlane3>>,
  { quick, isSlowDisk, say, at }: Asked,
) {
  const bullmq = await onBullmq(place);
  const { ask, floor, work, worker, asker } = plane3;
  const [many, turnCount] = isSlowDisk ? [100, 3] : [400, TURNS];
  const rows: Record<string, [System, count: number, lanes: number]> = {
    askInTurn: [ask, 60, 1],
    workInTurn: [work, 60, 1],
    floorInTurn: [floor, 60, 1],
    bullmqInTurn: [bullmq, 60, 1],
    workerInTurn: [worker, 30, 1],
    floor: [floor, many, LANES],
    ask: [ask, many, LANES],
    work: [work, many, LANES],
    askAtOnce: [ask, AT_ONCE, AT_ONCE],
    bullmq: [bullmq, many, LANES],
    bullmqAtOnce: [bullmq, AT_ONCE, AT_ONCE],
    worker: [worker, 100, LANES],
  };
  for (const system of [ask, work, floor, bullmq, worker]) await load(system, system === worker ? LANES : 200, LANES);
  const turns: Record<string, Figures>[] = [];
  while (turns.length < (quick ? 1 : turnCount)) {
    say(`turn ${turns.length + 1}`);
    const turn: Record<string, Figures> = {};
    for (const [name, row] of Object.entries(rows)) turn[name] = await load(...row);
    at(turns.push(turn) / turnCount);
  }
  const ratio = (figure: string, of: string, to: string): number =>
    rounded(median(turns.map((turn) => Number(turn[of]?.[figure]) / Number(turn[to]?.[figure]))));
  const mediansOf = (row: string): Figures =>
    Object.fromEntries(
      Object.keys(turns[0]?.[row] ?? {}).map((figure) => [
        figure,
        rounded(median(turns.map((turn) => Number(turn[row]?.[figure]))), 1),
      ]),
    );
  return {
    throughputRatio: ratio('perSecond', 'ask', 'floor'),
    latencyRatio: ratio('latencyMs', 'askInTurn', 'floorInTurn'),
    atOnceRatio: ratio('perSecond', 'askAtOnce', 'ask'),
    workToLoop: {
      throughputRatio: ratio('perSecond', 'work', 'ask'),
      latencyRatio: ratio('latencyMs', 'workInTurn', 'askInTurn'),
    },
    toBullmq: {
      throughputRatio: ratio('perSecond', 'ask', 'bullmq'),
      latencyRatio: ratio('latencyMs', 'askInTurn', 'bullmqInTurn'),
    },
    kibOfOpenQuestion: { of200: await heapOfOpen(asker, 200), of1000: await heapOfOpen(asker, AT_ONCE) },
    ...Object.fromEntries(Object.keys(rows).map((row) => [row, mediansOf(row)])),
  };
}

export const bench: Bench = {
  parts: ['speed', 'trees', 'history'],
  savedApart: ['trees', 'history'],
  async run(asked) {
    const place: Place = { folder: mkdtempSync(join(tmpdir(), 'plane3-ask-')), ends: [] };
    try {
      const { parts } = asked;
      const isAsked = (part: string): boolean => parts.length === 0 || parts.includes(part);
      const plane3 = await onPlane3(place);
      return {
        ...(isAsked('speed') && (await speed(place, plane3, asked))),
        ...(isAsked('trees') && { trees: await trees(place, plane3.add, asked) }),
        ...(isAsked('history') && { history: await inFullHistory(plane3.add, asked) }),
      };
    } finally {
      for (const end of place.ends.reverse()) await end();
      rmSync(place.folder, { recursive: true, force: true });
    }
  },
};
