/** Source files in which a wrong decision loses, leaks or repeats a post, and the tests that have to notice one. */
export interface Part {
  readonly about: string;
  /** Files below `src/`. */
  readonly files: readonly string[];
  /** Its own tests, as patterns below `test/` without the ending `.test.ts`. Like the simulations, they need no broker. */
  readonly tests: readonly string[];
  /** Slower tests, which get only the mutants that survive its own. */
  readonly simulations: readonly string[];
}
