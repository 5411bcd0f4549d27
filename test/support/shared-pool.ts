/** Vitest's pool of processes, for files that share one. It replaces a process in which a file has left something running. */
import { ForksPoolWorker, type PoolRunnerInitializer } from 'vitest/node';

class SharedWorker extends ForksPoolWorker {
  override readonly name = 'shared';
  #isSpent = false;

  override async start(): Promise<void> {
    await super.start();
    // `shared-file.ts` sends it.
    this.on('message', (message) => {
      this.#isSpent ||= message.isSpent === true;
    });
  }

  canReuse(): boolean {
    return !this.#isSpent;
  }
}

export const sharedPool: PoolRunnerInitializer = {
  name: 'shared',
  createPoolWorker: (options) => new SharedWorker(options),
};
