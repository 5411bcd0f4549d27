import { describe } from 'vitest';
import { keepsEveryContract } from './contracts.ts';
import { memoryGround } from './memory-ground.ts';

describe('the port contracts on the in-memory broker', () => {
  const ground = memoryGround();
  keepsEveryContract(() => ground);
});
