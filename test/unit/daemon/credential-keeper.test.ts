import { expect, it } from 'vitest';
import { credsText, newPair } from '../../../src/services/credential.ts';
import { CredentialKeeper } from '../../../src/services/daemon/credential-keeper.ts';
import { mint } from '../../../src/services/local/keys/mint.ts';
import { systemClock } from '../../../src/services/local/processes/clock.ts';

it('a credential read that finishes late does not replace the result of a newer read', async () => {
  const keys = {
    operator: { system: newPair('account') },
    space: { account: newPair('account'), signing: newPair('account'), revoked: {} },
  };
  const issue = () => mint(keys, { profile: { profile: 'delivery', space: 'main' }, name: 'local.delivery' });
  const [first, late, next] = [await issue(), await issue(), await issue()];
  const reads: ((text: string) => void)[] = [];
  const read = () => new Promise<string>((answer) => reads.push(answer));
  const keeper = new CredentialKeeper({ source: { name: 'delivery.creds', read }, clock: systemClock });
  const begun = keeper.begin();
  reads[0]?.(credsText(first));
  await begun;

  const looks = [keeper.look(), keeper.look()];
  reads[2]?.(credsText(next));
  await looks[1];
  reads[1]?.(credsText(late));
  await looks[0];
  keeper.adopt();
  expect(keeper.current.jwt).toBe(next.jwt);
});
