/**
 * Requests whose trees of child jobs are three deep, with a worker process for each level and a short history. Whatever happens to them,
 *
 *   no job that has succeeded is run again, unless its worker was stopped or killed before it had confirmed the job
 *   no job is withdrawn while all jobs above it are open
 *   no orphan goes on running, and none is started by a worker that began after the job had become one
 *   each request that is not cancelled gets its own answer in the end
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import * as fc from 'fast-check';
import type { Agent } from '../../src/client/client.ts';
import { expireDeliveries } from '../support/redelivery.ts';
import type { Mesh } from './mesh.ts';
import { client } from './product.ts';

export const HISTORY = 2;
const LEVELS = ['planner', 'expert', 'helper', 'leaf'] as const;
type Level = (typeof LEVELS)[number];

const [level, choice] = [fc.constantFrom(...LEVELS), fc.nat(100)];
const step = (weight: number, name: string, ...args: fc.Arbitrary<unknown>[]) => ({
  weight,
  arbitrary: fc.tuple(fc.constant(name), ...args),
});
/** The name of a method of `Trees`, and its arguments. */
export const steps = fc.oneof(
  step(4, 'request', fc.constantFrom('patient', 'impatient', 'hasty')),
  step(5, 'endLeaves', fc.constant('answer'), choice),
  step(3, 'endLeaves', fc.constant('park'), choice),
  step(3, 'cancel', choice),
  step(2, 'retry', choice),
  step(3, 'stop', level, fc.constantFrom('SIGKILL', 'SIGTERM')),
  step(3, 'startAll'),
  step(1, 'killDaemon'),
  step(2, 'settle'),
  step(2, 'traffic'),
);

const levelOf = (path: string): Level => LEVELS[path.split('/').length - 1];
const leavesOf = (request: string): string[] =>
  ['0', '1'].flatMap((a) => ['0', '1'].flatMap((b) => ['0', '1'].map((c) => [request, a, b, c].join('/'))));

export class Trees {
  /** How often each event of the workers has happened, so that a test can see what it has exercised. */
  readonly counts: Record<string, number> = {};
  readonly #mesh: Mesh;
  readonly #workers = new Map<Level, ChildProcess>();
  readonly #agents = new Map<Level | 'user', Agent>();
  readonly #requests: string[] = [];
  readonly #cancelled = new Set<string>();
  readonly #running = new Set<string>();
  /** The jobs that were cancelled or have succeeded, as soon as that may be so. */
  readonly #mayBeOver = new Set<string>();
  /** The jobs that are known to be cancelled or confirmed. */
  readonly #over = new Set<string>();
  /** The jobs that must not be run again. */
  readonly #succeeded = new Set<string>();
  #passed = 0;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  async begin(): Promise<void> {
    for (const name of ['user', ...LEVELS] as const) {
      await this.#mesh.add(name, { direct: true });
      this.#agents.set(name, await this.#mesh.connect(name));
    }
    this.startAll();
  }

  get #user(): Agent {
    return this.#agents.get('user');
  }

  get #open(): string[] {
    return this.#requests.filter((request) => !this.#mayBeOver.has(request));
  }

  #isAtOrBelow(jobs: Iterable<string>, path: string): boolean {
    return [...jobs].some((job) => `${path}/`.startsWith(`${job}/`));
  }

  startAll(): void {
    for (const [depth, name] of LEVELS.entries()) {
      if (this.#workers.has(name)) continue;
      const words = [this.#mesh.url, this.#mesh.credsOf(name), ...LEVELS.slice(depth + 1, depth + 2)];
      const worker = fork(`${import.meta.dirname}/tree-worker.ts`, words, { silent: true });
      const overBefore = [...this.#over];
      worker.stderr.on('data', (line) => this.#mesh.note(`${name}: ${line}`));
      worker.on('message', ({ event, path }) => this.#heard(event, path, overBefore));
      worker.on(
        'exit',
        (code) => this.#workers.get(name) === worker && this.#mesh.faults.push(`${name} exited ${code}`),
      );
      this.#workers.set(name, worker);
    }
  }

  #heard(event: string, path: string, overBefore: readonly string[]): void {
    const { faults } = this.#mesh;
    this.#mesh.note(`${path} ${event}`);
    this.counts[event] = (this.counts[event] ?? 0) + 1;
    if (event === 'started') {
      if (this.#succeeded.has(path)) faults.push(`${path} has succeeded, and is run again`);
      if (this.#isAtOrBelow(overBefore, path)) faults.push(`the orphan ${path} is started`);
      this.#running.add(path);
    }
    if (event === 'ended') this.#running.delete(path);
    if (event === 'succeeded') for (const jobs of [this.#succeeded, this.#mayBeOver]) jobs.add(path);
    if (event === 'confirmed') this.#over.add(path);
    if (event === 'failed') faults.push(`a run of ${path} has failed`);
    if (event === 'withdrawn' && !this.#isAtOrBelow(this.#mayBeOver, path))
      faults.push(`${path} is wanted, and was ended`);
  }

  async request(kind: string): Promise<void> {
    const id = `${kind}${this.#requests.length}`;
    this.#requests.push(id);
    await this.#user.post({ to: 'planner', id, text: id });
    if (this.#workers.size < LEVELS.length) return;
    await this.#mesh.until(() =>
      leavesOf(id)
        .find((leaf) => !this.#running.has(leaf))
        ?.concat(' is not run'),
    );
  }

  /** Other requests pass through all levels, and push the earlier posts out of the history. */
  async traffic(): Promise<void> {
    this.startAll();
    const ids = Array.from({ length: 2 * HISTORY }, () => `passing${this.#passed++}`);
    for (const id of ids) await this.#user.ask({ to: 'planner', text: id });
    await this.#mesh.until(async () => {
      const { items } = await this.#agents.get('helper').history('to.helper');
      return items.length > 2 * HISTORY ? 'the history is not trimmed' : undefined;
    });
  }

  /** Parks one running leaf, or answers about half of them. */
  endLeaves(how: 'answer' | 'park', choice: number): void {
    const leaves = [...this.#running].filter((path) => levelOf(path) === 'leaf').sort();
    const from = choice % leaves.length;
    for (const path of leaves.slice(from, how === 'park' ? from + 1 : undefined)) {
      this.#workers.get('leaf').send({ path, how });
    }
  }

  /** Half of the time, the next step does not wait for the orphans to end. */
  async cancel(choice: number): Promise<void> {
    const id = this.#open[choice % this.#open.length];
    if (id === undefined) return;
    this.#mayBeOver.add(id);
    await this.#user.cancel({ to: 'planner', id });
    this.#over.add(id);
    this.#cancelled.add(id);
    if (choice % 2 === 0) await this.settle();
  }

  async retry(choice: number): Promise<void> {
    const id = this.#open[choice % this.#open.length];
    if (id !== undefined) await this.#mesh.ws.run(['job', id, '--retry']);
  }

  async stop(name: Level, signal: NodeJS.Signals): Promise<void> {
    const worker = this.#workers.get(name);
    if (worker === undefined) return;
    this.#workers.delete(name);
    worker.kill(signal);
    await once(worker, 'close');
    for (const path of this.#running) if (levelOf(path) === name) this.#running.delete(path);
    for (const path of this.#succeeded)
      if (levelOf(path) === name && !this.#over.has(path)) this.#succeeded.delete(path);
    await expireDeliveries({ root: this.#mesh.ws.root, url: this.#mesh.url }, this.#agents.get(name).member);
  }

  async killDaemon(): Promise<void> {
    await this.#mesh.signal('delivery', 'SIGKILL');
    await this.#mesh.expireLease('delivery');
    await this.#mesh.up();
  }

  /** The workers that are down stay so. */
  settle(): Promise<void> {
    return this.#mesh.until(() =>
      [...this.#running].find((path) => this.#isAtOrBelow(this.#over, path))?.concat(' is an orphan, and goes on'),
    );
  }

  /** Answers all leaves and retries what is parked, until each request has its answer and nothing is pending. */
  async finish(): Promise<void> {
    await this.settle();
    this.startAll();
    for (const id of this.#requests.filter((each) => !this.#cancelled.has(each))) {
      await this.#mesh.until(async () => {
        this.endLeaves('answer', 0);
        const { state, reply } = await this.#user.job({ to: 'planner', id });
        if (state === 'parked') await this.#mesh.ws.run(['job', id, '--retry']);
        if (reply === undefined) return `${id} is ${state}`;
        const [text, leaves] = [client.textOf(reply), leavesOf(id)];
        const isRight = id.startsWith('hasty') ? leaves.includes(text) : text === leaves.join(' ');
        return isRight ? undefined : `${id} is answered with ${text}`;
      });
    }
    for (const name of LEVELS) {
      await this.#mesh.until(async () => {
        const { pending } = await this.#agents.get(name).pendingCount();
        return pending === 0 ? undefined : `${name} keeps ${pending} posts pending`;
      });
    }
    await this.#mesh.until(() => [...this.#running].map((path) => `${path} goes on`)[0]);
  }

  async close(): Promise<void> {
    const workers = [...this.#workers.values()];
    this.#workers.clear();
    for (const worker of workers) worker.kill('SIGKILL');
    await Promise.allSettled([...this.#agents.values()].map((agent) => agent.close()));
  }
}
