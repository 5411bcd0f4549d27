/** Posts that wait for the connection to be renewed with a wider grant. */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { grantAgent } from '../../../src/manager/agents.ts';
import { addAgent } from '../../../src/manager/embed.ts';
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

it('a post to a channel that was granted before does not overtake one that waits, and an aborted one is left out', async () => {
  const added = await mesh.add('bob');
  const bob = await mesh.connect(added, { creds: () => pause(30, readFileSync(added.credsPath)) });
  await grantAgent(mesh.station, { principal: bob.principal, post: ['team.>', 'new.>'] });

  const abort = new AbortController();
  const aborted = bob.post({ channel: 'new.plan', text: 'never' }, abort).catch((reason) => reason);
  const channels = ['new.plan', 'team.logs', 'new.notes', 'team.logs'];
  const posts = channels.map((channel) => bob.post({ channel, text: channel }));
  abort.abort('no longer wanted');
  const seqs = (await Promise.all(posts)).map(({ seq }) => seq);
  expect(seqs).toEqual(channels.map((_, n) => seqs[0] + n));
  expect(await aborted).toBe('no longer wanted');
});

it('a credential that cannot be read holds up the posts behind a denied one only for the request timeout', async () => {
  const added = await mesh.add('dee');
  let reads = 0;
  const creds = () => (++reads === 1 ? readFileSync(added.credsPath) : new Promise(() => {}));
  const dee = await mesh.connect(added, { creds, timeoutMs: 2_000 });

  const denied = dee.post({ channel: 'new.plan', text: 'no' }).catch(({ code }) => code);
  expect(await dee.post({ channel: 'team.logs', text: 'yes' })).toMatchObject({ duplicate: false });
  expect(await denied).toBe('post.denied');
});

it('close() sends the posts that wait behind a denied one', async () => {
  const added = await mesh.add('eve');
  const eve = await mesh.connect(added, { creds: () => pause(100, readFileSync(added.credsPath)) });

  const denied = eve.post({ channel: 'new.plan', text: 'no' }).catch(({ code }) => code);
  const behind = eve.post({ channel: 'team.logs', text: 'yes' });
  const [posted, code] = await Promise.all([behind, denied, eve.close()]);
  expect([posted.duplicate, code]).toEqual([false, 'post.denied']);
});

it.each([0, 100])('close() lets a renewal end that posts wait for (a read takes %i ms)', async (ms) => {
  const added = await mesh.add(`fay${ms}`);
  const fay = await mesh.connect(added, { creds: () => pause(ms, readFileSync(added.credsPath)) });
  await grantAgent(mesh.station, { principal: fay.principal, post: ['team.>', 'new.>'] });

  const posts = ['new.plan', 'team.logs'].map((channel) => fay.post({ channel, text: 'last' }));
  const [first, second] = await Promise.all([...posts, fay.close()]);
  expect(second.seq).toBe(first.seq + 1);
});

it('a post that waits is what its request was at the call', async () => {
  const added = await mesh.add('gus');
  const gus = await mesh.connect(added);
  await grantAgent(mesh.station, { principal: gus.principal, post: ['team.>', 'new.>'] });

  const request = { channel: 'new.plan', text: 'reused', id: '' };
  const posts = ['a', 'b', 'c'].map((id) => gus.post(Object.assign(request, { id })));
  expect((await Promise.all(posts)).map(({ id, duplicate }) => [id, duplicate])).toEqual([
    ['a', false],
    ['b', false],
    ['c', false],
  ]);
});

it('a read of the credential that ends after the request timeout counts for the next post', async () => {
  const added = await mesh.add('hal');
  const reads = [];
  const creds = () =>
    reads.push(undefined) === 1 ? readFileSync(added.credsPath) : new Promise((end) => reads.push(end));
  const hal = await mesh.connect(added, { creds, timeoutMs: 2_000 });
  await grantAgent(mesh.station, { principal: hal.principal, post: ['team.>', 'new.>'] });

  const post = () => hal.post({ channel: 'new.plan', text: 'hello' });
  await expect(post()).rejects.toMatchObject({ code: 'post.denied' });
  reads.find(Boolean)(readFileSync(added.credsPath));
  expect(await post()).toMatchObject({ duplicate: false });
});

it('a direct post is what its request was at the call', async () => {
  const add = (name: string) => addAgent(mesh.station, { name, direct: true });
  const [ida] = await Promise.all([add('ida').then((added) => mesh.connect(added)), add('jon')]);

  const request = { to: 'jon', text: 'reused', id: '' };
  const posts = ['a', 'b', 'c'].map((id) => ida.post(Object.assign(request, { id })));
  expect((await Promise.all(posts)).map(({ id }) => id)).toEqual(['a', 'b', 'c']);
});
