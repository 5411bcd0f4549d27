import { describe } from 'vitest';
import { keepsEveryContract } from './contracts.ts';
import { memoryFixture } from './memory-fixture.ts';

describe('the daemon’s broker adapter, in memory', () => {
  const fixture = memoryFixture();
  keepsEveryContract(() => fixture);
});
