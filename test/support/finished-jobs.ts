/** Jobs that alice gives ida, and that no repair may bring back. `as(name, work)` runs `work` with a client of that agent. */
import { expect } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { until } from './until.ts';

export const giveJobs = (as, texts: string[]) =>
  as('alice', async (alice) => {
    for (const text of texts) await alice.post({ to: 'ida', text });
  });

export const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, n) => `${prefix}-${n + 1}`);

/** Ida finishes this many jobs, and alice cancels one more. */
export async function finishJobs(as, count: number): Promise<void> {
  await giveJobs(as, numbered('job', count));
  await as('ida', async (ida) => {
    for await (const each of ida.read({ follow: true, limit: count })) await each.confirm();
  });
  await as('alice', async (alice) => {
    const job = { to: 'ida', id: crypto.randomUUID() };
    await alice.post({ ...job, text: 'cancelled' });
    await as('ida', (ida) => until(async () => (await ida.pendingCount()).pending === 1, 'the job', 60_000));
    expect(await alice.cancel(job)).toMatchObject({ cancelled: true });
  });
}

/** Gives ida one more job, and confirms her jobs up to that one. Returns the texts of those before it. */
export async function jobsOf(as): Promise<string[]> {
  const end = crypto.randomUUID();
  await giveJobs(as, [end]);
  const texts: string[] = [];
  await as('ida', async (ida) => {
    for await (const each of ida.read({ idleMs: 60_000 })) {
      await each.confirm();
      texts.push(textOf(each.message));
      if (texts.at(-1) === end) break;
    }
  });
  expect(texts.pop()).toBe(end);
  return texts;
}
