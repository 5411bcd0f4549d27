import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  addKey,
  dropKeys,
  FOR_GOOD,
  merge,
  NOBODY_REVOKED,
  needsNewKey,
  newestKey,
  REVOCATIONS_PER_KEY,
  type Revocations,
  revoke,
} from '../../../src/domain/auth/revocations.ts';
import { newPair } from '../../../src/services/credential.ts';
import { readAccountJwt, signSpace } from '../../../src/services/local/keys/account-jwt.ts';

const account = () => ({ account: newPair('account'), signing: newPair('account'), accountJwt: '' });
const [operator, space] = [newPair('operator'), { space: 'main', ...account(), plane: account() }];
/** What another workspace learns from the servers. */
const throughJwt = (state: Revocations): Revocations =>
  readAccountJwt(signSpace({ ...space, ...state }, operator).accountJwt, operator).revocations;
const retired = (state: Revocations, users: string[], signer: string): Revocations =>
  revoke(state, { users, signer, at: 1, issued: new Map(users.map((user) => [user, FOR_GOOD])) });

it('a retired agent stays revoked when two versions of the account’s revocation list are merged', async () => {
  const step = fc.tuple(
    fc.constantFrom('add', 'add', 'retire', 'retire', 'key', 'drop', 'merge'),
    fc.nat(1),
    fc.nat(9),
  );
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (steps) => {
    const copies = [NOBODY_REVOKED, NOBODY_REVOKED];
    const agents: { user: string; key: number; isRetired: boolean }[] = [];
    for (const [nth, [what, copy, pick]] of steps.entries()) {
      const [state, agent] = [copies[copy], agents[pick % agents.length]];
      const merged = () => merge(state, throughJwt(copies[1 - copy]));
      if (what === 'merge') copies[copy] = merged();
      if (what === 'key') copies[copy] = addKey(merged(), nth);
      if (what === 'add') {
        copies[copy] = merged();
        agents.push({ user: `U${nth}`, key: newestKey(copies[copy]), isRetired: false });
      }
      if (what === 'drop') {
        const isUnused = (key: number) => agents.every((each) => each.isRetired || each.key !== key);
        copies[copy] = dropKeys(state, state.signingKeys.filter(isUnused));
      }
      if (what === 'retire' && agent !== undefined && !agent.isRetired) {
        copies[copy] = retired(merged(), [agent.user], pick < 3 ? `..${newestKey(merged())}` : String(agent.key));
        agent.isRetired = true;
      }
      const all = merge(copies[0], throughJwt(copies[1]));
      for (const { user, key, isRetired } of agents)
        expect(all.signingKeys.includes(key) && all.revoked[user] === undefined).toBe(!isRetired);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 25 });
});

it('the revocation list does not grow without bound: removing a signing key also removes its revocations', () => {
  let state = NOBODY_REVOKED;
  for (let round = 0; round < 30; round++) {
    const users = Array.from({ length: REVOCATIONS_PER_KEY }, (_, nth) => `U${round}-${nth}`);
    state = retired(state, users, String(newestKey(state)));
    expect(needsNewKey(state)).toBe(true);
    state = dropKeys(addKey(state, 0), state.signingKeys.slice(1));
  }
  expect(Object.keys(state.revoked)).toHaveLength(REVOCATIONS_PER_KEY);
});

it('an account JWT that is malformed or signed by another operator is not read', () => {
  const { accountJwt } = signSpace({ ...space, ...NOBODY_REVOKED }, newPair('operator'));
  for (const jwt of [accountJwt, '', 'nonsense']) expect(readAccountJwt(jwt, operator)).toBeUndefined();
});
