/** The daemon's record of direct posts, through the operations themselves. */
import { readFileSync } from 'node:fs';
import { connect, credsAuthenticator } from '@nats-io/transport-node';
import { expect, it, onTestFinished } from 'vitest';
import { addAgent, retire } from '../../../src/manager/embed.ts';
import { requestOnRail } from '../../../src/services/nats/rails/rail-client.ts';
import { readAll, textOf } from '../../support/agents.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh(['--quota', '300']);

async function direct(name: string) {
  const added = await addAgent(mesh.station, { name, direct: true });
  const authenticator = credsAuthenticator(readFileSync(added.credsPath));
  const connection = await connect({ servers: mesh.url, authenticator, inboxPrefix: `_INBOX_${authenticator().nkey}` });
  onTestFinished(() => connection.close());
  const { principal } = added;
  const request = async (op, args) => {
    const subject = `cotal.main.ctl.delivery.${principal}`;
    const reply = (
      await requestOnRail({ connection, subject, principal, op, args, timeoutMs: 30_000, announces: true })
    ).json();
    return reply.data ?? expect.fail(reply.error.message);
  };
  const states = async (op, args) => {
    for (;;) {
      const { states } = await request(op, args);
      if (states.every(({ state }) => state !== 'unknown')) return states.map(({ state, why }) => why ?? state);
    }
  };
  return Object.assign(await mesh.connect(added), { request, states });
}

it('a sender sees and takes back its own direct posts, with a copy, without one or parked, and nobody else does', async () => {
  const [ann, ben, cat] = await Promise.all(['ann', 'ben', 'cat'].map(direct));
  const sent = [];
  for (let n = 0; n < 301; n++)
    sent.push((await ann.post({ to: 'ben', text: `${n}`.padEnd(n % 2 ? 3_000 : 0), id: `${n}` })).seq);
  const seqs = [0, 1, 2, 3, 298, 299, 300].map((n) => sent[n]);
  const asked = { to: 'Ben', seqs };
  await until(async () => (await ann.states('postStates', asked)).at(-1) !== 'pending', 'it is not routed');
  expect((await ann.states('postStates', asked)).slice(-2)).toEqual(['pending', 'quota']);
  for await (const post of ben.read({ follow: true, limit: 2 }))
    await (post.seq === seqs[0] ? post.confirm() : post.park('no'));
  const before = ['absent', 'parked', 'pending', 'pending', 'pending', 'pending', 'quota'];
  await until(async () => (await ann.states('postStates', asked))[0] === 'absent', 'it is still pending');
  for (const op of ['postStates', 'settlePosts'])
    expect(await cat.states(op, asked)).toEqual(seqs.map(() => 'removed'));
  expect(await ann.states('postStates', asked)).toEqual(before);
  const { items } = await ben.request('readThreads', { channel: 'to.ben', ids: ['0', '1', '299'], pending: true });
  expect(items.map(({ seq }) => seq)).toEqual([sent[1], sent[299]]);

  expect(await ann.states('settlePosts', asked)).toEqual(before);
  expect(await ann.states('postStates', asked)).toEqual(['absent', ...Array(5).fill('cancelled'), 'quota']);
  expect((await ben.parked()).items).toEqual([]);
  expect((await readAll(ben)).map((post) => Number(textOf(post)))).toEqual(
    Array.from({ length: 294 }, (_, n) => n + 4),
  );

  await ben.close();
  await retire(mesh.station.ports, { principal: ben.principal });
  expect(await ann.states('postStates', { to: 'ben', seqs: [sent[5]] })).toEqual(['recipient']);
});

it('replies and single posts are confirmed behind a full window, and nothing else is', async () => {
  const [dan, eve] = await Promise.all(['dan', 'eve'].map(direct));
  await Promise.all(Array.from({ length: 260 }, () => eve.post({ to: 'dan', text: 'unread' })));
  const long = 'q'.repeat(100);
  for (const id of ['a', 'b']) await eve.post({ to: 'dan', text: id, id, replyTo: long });
  const { seq } = await eve.post({ to: 'dan', text: 'by its sequence' });
  const replies = ['a', 'c'].map((id) => ({ from: eve.principal, id, replyTo: long }));
  expect(await dan.states('settlePosts', { replies })).toEqual(['pending', 'absent']);
  await until(async () => !(await dan.request('confirmPost', { seq })).again, 'it is not routed');
  expect((await readAll(dan)).map(textOf)).toEqual([...Array(260).fill('unread'), 'b']);
});
