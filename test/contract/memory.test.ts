import { describe } from 'vitest';
import { keepsEveryContract } from './contracts.ts';
import { memoryFixture } from './memory-fixture.ts';

describe('the port contracts on the in-memory broker', () => {
  const fixture = memoryFixture();
  keepsEveryContract(() => fixture);
});
