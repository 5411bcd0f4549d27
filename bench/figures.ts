/** Formats and summarizes the numbers of a measurement. */
export const rounded = (value: number, digits = 2): number => Number(value.toFixed(digits));

export const mib = (bytes: number): number => Math.round(bytes / 2 ** 20);

/** Returns NaN if there are no values. */
export const quantile = (values: readonly number[], q: number): number =>
  [...values].sort((a, b) => a - b)[Math.min(values.length - 1, Math.floor(values.length * q))] ?? Number.NaN;

export const median = (values: readonly number[]): number => quantile(values, 0.5);

/** How many milliseconds the work takes. */
export async function timed(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}
