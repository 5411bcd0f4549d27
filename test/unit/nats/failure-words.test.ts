import { expect, it } from 'vitest';
import { type DriverFailure, describeFailure } from '../../../src/services/nats/connection/driver-errors.ts';

it.each<[DriverFailure | { kind: string; failure: DriverFailure } | { kind: string; why: string }, string]>([
  [{ kind: 'refused', code: 10012, message: 'error creating store' }, 'error creating store (10012)'],
  [{ kind: 'failed', failure: { kind: 'timeout' } }, 'no answer in time'],
  [{ kind: 'denied', subject: 'a.b', operation: 'publish' }, 'publish on a.b was denied'],
  [{ kind: 'no-responders', subject: 'a.b' }, 'no responders on a.b'],
  [{ kind: 'unexpected', message: 'broken' }, 'broken'],
  [{ kind: 'silent', why: 'the reading was given up' }, 'the reading was given up'],
])('the error message for a broker failure gives its cause in words, for the failure kind $kind', (failure, words) => {
  expect(describeFailure(failure)).toBe(words);
});
