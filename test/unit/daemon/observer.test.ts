/** The daemon's check of the two credentials with which it lists connections (observer) and closes them (evictor). */
import { expect, it } from 'vitest';
import { refuseObserver } from '../../../src/domain/daemon/observer.ts';
import { connectionsSubject } from '../../../src/domain/wire/subjects.ts';

const accounts = { agents: 'AGENTS', plane: 'PLANE' };
const observer = { iss: 'NEW_KEY', nats: { pub: { allow: Object.values(accounts).map(connectionsSubject) } } };
const refusal = (evictor) => refuseObserver({ observer, evictor, accounts, nowMs: 0 });

it('an observer and an evictor of different rotations are refused', () => {
  expect(refusal({ iss: 'OLD_KEY', nats: {} })).toBe('observer.creds and evictor.creds are of different rotations');
});

it('an observer is accepted with an evictor of its rotation, and without any', () => {
  expect([refusal({ iss: 'NEW_KEY', nats: {} }), refusal(undefined)]).toEqual([undefined, undefined]);
});
