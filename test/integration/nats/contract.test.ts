import { afterAll, beforeAll, describe } from 'vitest';
import { keepsOtherContracts } from '../../contract/contracts.ts';
import { type NatsFixture, natsFixture } from './nats-fixture.ts';

describe('the daemon’s broker adapter, on a real NATS broker', () => {
  let fixture: NatsFixture;
  beforeAll(async () => {
    fixture = await natsFixture();
  });
  afterAll(() => fixture?.dispose());
  keepsOtherContracts(() => fixture);
});
