import { afterAll, beforeEach, expect, onTestFinished, vi } from 'vitest';
import { reuseProcess } from '../reused-process.ts';
import { until } from '../until.ts';
import { runs, Workstation } from '../workstation.ts';
import { shiftedClock } from './shifted.ts';

export const UP = 'up --detach --port 0 --durability relaxed';
export const FLOW = '--endpoint flow --instance i1 --epoch 1';
export const PATIENCE_MS = 120_000;

let clockOfFile: ReturnType<typeof shiftedClock> | undefined;

/** `reuseProcess()` for a file whose tests have one station each. They share a clock, which each finds at the real time. */
export function reuseShiftedProcess(): void {
  const clock = shiftedClock(0, afterAll);
  clockOfFile = clock;
  // The reused process inherits them.
  for (const [name, value] of Object.entries(clock.env)) vi.stubEnv(name, value);
  beforeEach(() => clock.set(0));
  reuseProcess();
}

/** A workstation with a clock of its own, a manager and the usual limits, for one test. */
export class ShiftedStation extends Workstation {
  readonly clock: ReturnType<typeof shiftedClock>;

  constructor({ manager = true, scaled = false, env = {} } = {}) {
    const clock = clockOfFile ?? shiftedClock();
    super({ ...clock.env, ...env }, { manager, scaled });
    this.clock = clock;
    onTestFinished(() => this.dispose());
  }

  /** Runs a command that has to end with this code, and returns all that it said. */
  async cotal(line: string, code = 0): Promise<string> {
    const ran = await this.run(line.split(' '));
    expect(ran.code, `cotal ${line}\n${ran.stdout}${ran.stderr}\n${this.logs()}`).toBe(code);
    return ran.stdout + ran.stderr;
  }

  /** Repeats a command until it succeeds. */
  async eventually(line: string): Promise<string> {
    let said = '';
    const succeeds = async () => {
      const { code, stdout, stderr } = await this.run(line.split(' '));
      said = stdout + stderr;
      return code === 0;
    };
    await until(succeeds, () => `cotal ${line}\n${said}\n${this.logs()}`, PATIENCE_MS);
    return said;
  }

  logs(): string {
    return `${this.log()}\n${this.read('manager.KEY.log') ?? ''}`;
  }

  /** Waits until the logs of daemon and manager have a text so many times. */
  async logged(text: string, times = 1): Promise<void> {
    await until(
      () => this.logs().split(text).length > times,
      () => `not logged: ${text}\n${this.logs()}`,
      PATIENCE_MS,
    );
  }

  async crash(...parts: ('broker' | 'delivery' | 'manager')[]): Promise<void> {
    const pids = parts.map((part) => this.recorded(part));
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    await until(() => !pids.some(runs), 'their end');
  }

  /** Adds alice, and bob, whose worker answers each question with its text. */
  async startWorker() {
    await this.cotal('agent add alice --direct --read team.> --post team.>');
    await this.cotal('agent add bob --direct');
    return this.start(['work', '--root', this.root, '--as', 'bob', '--reply', '--', 'cat']);
  }

  /** A new timer is set, and fires. */
  async expectTimer(id: string): Promise<void> {
    await this.cotal(`timer arm ${id} ${FLOW} --in 1s --wait 2m`);
    await this.cotal(`timer wait ${id} ${FLOW} --wait 60s`);
  }

  async expectAnswer(text: string): Promise<void> {
    expect((await this.cotal(`ask --to bob ${text} --as alice --wait ${PATIENCE_MS}`)).split('\n')[0]).toBe(text);
  }
}
