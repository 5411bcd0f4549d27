/** A D1 binding that counts as Cloudflare does, and fails past the calls of an invocation. Local workerd does neither. */
import { FREE_CALLS, type Usage } from '../support/usage.ts';

/** Of the whole worker, so it is kept beside the objects. */
export const usage: Usage = { calls: 0, mostCalls: 0, rowsRead: 0, rowsWritten: 0 };

export class CountedD1 {
  readonly binding: D1Database;
  #calls = 0;

  constructor(database: D1Database) {
    const prepare = (text: string) => ({
      bind: (...params: unknown[]) => {
        const real = database.prepare(text).bind(...params);
        return { real, all: async () => (await this.#call(async () => [await real.all()]))[0] };
      },
    });
    const batch = (statements: { real: D1PreparedStatement }[]) =>
      this.#call(() => database.batch(statements.map(({ real }) => real)));
    this.binding = { prepare, batch } as unknown as D1Database;
  }

  /** An object's limits are renewed with each event, whichever event the work in progress came from. */
  invoked(): void {
    this.#calls = 0;
  }

  async #call(work: () => Promise<D1Result[]>): Promise<D1Result[]> {
    this.#calls += 1;
    usage.calls += 1;
    usage.mostCalls = Math.max(usage.mostCalls, this.#calls);
    if (this.#calls > FREE_CALLS) throw new Error('Too many API requests by single worker invocation.');
    const results = await work();
    for (const { meta } of results) {
      usage.rowsRead += meta.rows_read;
      usage.rowsWritten += meta.rows_written;
    }
    return results;
  }
}
