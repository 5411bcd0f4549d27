/**
 * The temporary file through which `cotal ask` has the worker end a run. Only the worker creates it, so a command that cannot
 * write to it knows that no worker would hear.
 */
import { randomUUID } from 'node:crypto';
import { accessSync, appendFileSync, constants, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import {
  decisiveOf,
  type Interrupt,
  type Interruption,
  interruptionSchema,
} from '../../client/working/interruption.ts';

const POLL_MS = 250;
/** How long the worker waits after an interruption, so that parallel calls can still send their questions. */
const SIBLINGS_MS = { least: 250, most: 5_000 };

/** A call is open from a line with `isOpen` until its next line. */
const lineSchema = z.object({ ask: z.string(), isOpen: z.boolean().optional(), end: interruptionSchema.optional() });
type Line = z.infer<typeof lineSchema>;

const pathBeside = (askLog: string): string => `${askLog}.interruptions`;

/** The side of one call of `cotal ask`. */
export interface Interrupter {
  readonly interrupt: Interrupt;
  /** Notes that the call will send a question that may suspend the run. It is open until it interrupts, or its process exits. */
  open(): void;
}

/** Undefined if this process cannot reach its worker's file, as in a container. */
export function interrupterOf({ COTAL_ASK_LOG = '' }: NodeJS.ProcessEnv): Interrupter | undefined {
  const [path, ask] = [pathBeside(COTAL_ASK_LOG), randomUUID()];
  const append = (line: Omit<Line, 'ask'>): void => {
    // The file is gone once the run is over.
    if (existsSync(path)) appendFileSync(path, `${JSON.stringify({ ask, ...line })}\n`);
  };
  try {
    accessSync(path, constants.W_OK);
  } catch {
    return undefined;
  }
  const open = (): void => {
    append({ isOpen: true });
    process.once('exit', () => append({}));
  };
  return { interrupt: (end) => append({ end }), open };
}

/** The worker's side, for one run. */
export class InterruptionLog {
  readonly #path: string;
  #lines: Line[] = [];
  #isOver = false;

  constructor(askLog: string) {
    this.#path = pathBeside(askLog);
    try {
      writeFileSync(this.#path, '', { flag: 'wx', mode: 0o600 });
    } catch {
      // A run needs no temporary folder unless it suspends.
    }
  }

  /** Why the run has asked to be ended, if it has. */
  read(): Interruption | undefined {
    try {
      const lines = readFileSync(this.#path, 'utf8').split('\n').slice(0, -1);
      this.#lines = lines.map((line) => lineSchema.parse(JSON.parse(line)));
    } catch {
      // The lines that were read last still hold.
    }
    return decisiveOf(this.#lines.flatMap(({ end }) => end ?? []));
  }

  /** Resolves when the run is to be ended. It never resolves if the run is over first. */
  async awaited(): Promise<Interruption> {
    for (let waitedMs = 0; !this.#isOver; await pause(POLL_MS, undefined, { ref: false })) {
      const interruption = this.read();
      if (interruption === undefined) continue;
      const isAnyOpen = [...new Map(this.#lines.map(({ ask, isOpen }) => [ask, isOpen])).values()].includes(true);
      if (waitedMs >= (isAnyOpen ? SIBLINGS_MS.most : SIBLINGS_MS.least)) return interruption;
      waitedMs += POLL_MS;
    }
    return new Promise(() => {});
  }

  /** Removes the file, after a last read. */
  close(): void {
    this.read();
    this.#isOver = true;
    rmSync(this.#path, { force: true });
  }
}
