/** Turns a resource that is lent to a function into one that its holder closes. */
export interface Open<T> {
  readonly value: T;
  close(): Promise<void>;
}

/** @param using Opens the resource, runs `work`, and closes the resource. */
export function keepOpen<T>(using: (work: (value: T) => Promise<void>) => Promise<void>): Promise<Open<T>> {
  return new Promise((resolve, reject) => {
    const closed: Promise<void> = using(
      (value) =>
        new Promise((release) => {
          const close = (): Promise<void> => {
            release();
            return closed;
          };
          resolve({ value, close });
        }),
    ).catch(reject);
  });
}
