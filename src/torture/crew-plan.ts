/** Who works and who asks in a fault run. Each name is that of one process. */
import { NAMES } from './shapes.ts';

export interface WorkerPlan {
  readonly name: string;
  readonly agent: string;
  readonly slots: number;
  /** It is `cotal work`, not a program that calls `agent.work()`. */
  readonly isCommand?: true;
}

export const WORKERS: readonly WorkerPlan[] = [
  { name: 'worker.solo', agent: NAMES.digits, slots: 1 },
  { name: 'worker.pool', agent: NAMES.inherited, slots: 3 },
  { name: 'worker.pair1', agent: NAMES.longest, slots: 1 },
  { name: 'worker.pair2', agent: NAMES.longest, slots: 1 },
  { name: 'worker.shell', agent: NAMES.capitals, slots: 1, isCommand: true },
];
export const WORKING_AGENTS: readonly string[] = [...new Set(WORKERS.map(({ agent }) => agent))];
export const ASKERS: readonly string[] = ['asker1', 'asker2'];
export const CREW: readonly string[] = [...WORKERS.map(({ name }) => name), ...ASKERS];

/** A worker takes a job at this interval, so that a fault often falls just after a delivery. */
export const JOB_MS = 200;
/** The questions that an asker keeps open with each agent. Those of all askers are more than any agent has slots. */
export const OPEN_QUESTIONS = 2;
