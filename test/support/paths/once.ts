/** Calculates a result once for each object. A large graph asks the same about the same object on thousands of edges. */
export function oncePer<Key extends object, Result>(calculate: (key: Key) => Result): (key: Key) => Result {
  const results = new WeakMap<Key, Result>();
  return (key) => results.getOrInsertComputed(key, calculate);
}
