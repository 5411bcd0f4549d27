import { afterAll, beforeAll, describe } from 'vitest';
import { keepsStoreContracts } from '../../contract/contracts.ts';
import { type NatsFixture, natsFixture } from './nats-fixture.ts';

describe('the ports that store or remove pending posts, on a real NATS broker', () => {
  let fixture: NatsFixture;
  beforeAll(async () => {
    fixture = await natsFixture();
  });
  afterAll(() => fixture?.dispose());
  keepsStoreContracts(() => fixture);
});
