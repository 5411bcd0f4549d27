/** Posts that wait for the connection to be renewed with a wider grant. */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { grantAgent } from '../../../src/manager/agents.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

const mesh = new RunningMesh();

it('posts to a newly granted channel keep their order, with and without a signal, and share a read of the credential', async () => {
  const added = await mesh.add('ann');
  let reads = 0;
  // A later read ends sooner.
  const creds = () => pause(Math.max(0, 30 - ++reads), readFileSync(added.credsPath));
  const ann = await mesh.connect(added, { creds });
  await grantAgent(mesh.station, { principal: ann.principal, post: ['team.>', 'new.>'] });

  const { signal } = new AbortController();
  const post = (n: number) => ann.post({ channel: 'new.plan', text: `${n}` }, n % 2 === 0 ? { signal } : {});
  const seqs = (await Promise.all(Array.from({ length: 20 }, (_, n) => post(n)))).map(({ seq }) => seq);
  expect(seqs).toEqual(seqs.toSorted((a, b) => a - b));
  expect(reads).toBeLessThan(5);
});
