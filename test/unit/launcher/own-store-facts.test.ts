import { expect, it } from 'vitest';
import { fact } from '../../../src/launcher/doctor/fact.ts';
import { withOwnStore } from '../../../src/launcher/doctor/own-store.ts';

const life = { iat: 0 };
const credentials = { delivery: { life }, observer: { life }, evictor: { life } };
const answered = { kind: 'answered', data: { own: { store: 'vault', credentials } } };
const late = { kind: 'silent', why: 'timeout' };

it.each([
  ['a late answer of a daemon that serves makes it unknown', { answer: late, file: true }, null],
  ['without a daemon, the file decides', { answer: late, file: true, rail: false }, true],
  ['the daemon’s store replaces a bad file', { answer: answered, file: false }, true],
  ['a bad file fails while the workspace’s daemon stands by', { answer: answered, file: false, standby: true }, false],
  ['an embedded standby needs no file', { answer: answered, file: false, standby: true, embedded: true }, true],
])('the check of a credential: %s', (_, { answer, file, rail = true, ...process }, expected) => {
  const facts = [
    fact('delivery.process', true, process, ''),
    fact('delivery.rail', rail, null, ''),
    fact('credential.observer', file, null, ''),
  ];
  expect(withOwnStore(facts, answer).at(-1).ok).toBe(expected);
});
