import { ClosedConnectionError } from '@nats-io/nats-core';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { AccountScan, sweepNumbers } from '../../../src/domain/daemon/sweep.ts';
import { scanAccount } from '../../../src/services/nats/system/account-scan.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

it('a scan on a connection that has closed fails, and leaves no timer that would crash the process', async () => {
  const connection = {
    subscribe: () => {
      throw new ClosedConnectionError();
    },
  };
  const scan = AccountScan.ofPrincipals(sweepNumbers, { urls: undefined, expected: [] });
  const scanned = scanAccount({ connection, inboxPrefix: '_INBOX', account: 'A' }, scan, sweepNumbers);
  await expect(scanned).rejects.toThrow(ClosedConnectionError);
  expect(vi.getTimerCount()).toBe(0);
});
