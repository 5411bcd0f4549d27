/** `agent.ask()` and `cotal ask`. */
import { expect, it, onTestFinished } from 'vitest';
import { type Agent, type Message, textOf } from '../../../src/client/client.ts';
import { principalOf } from '../../../src/domain/names.ts';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { credsText } from '../../../src/services/credential.ts';
import { agentCredsPath } from '../../../src/services/local/keys/mint.ts';
import { SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../../../src/services/local/workspace/files.ts';
import { connectAsAccount, fixtureOfEachTest, joinDurably, untilHandedOff } from '../../support/agents.ts';
import { cotalOf } from '../../support/cli.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const fixture = fixtureOfEachTest();
const channel = 'team.ask';
const agents = (...names: string[]) => Promise.all(names.map(async (name) => fixture.connect(await fixture.add(name))));

/** Resolves once the question is stored. */
function asked(agent: Agent, id: string, waitMs = 60_000) {
  return new Promise<{ reply: Promise<Message> }>((resolve, reject) => {
    const reply = agent.ask({ channel, text: 'well?', id }, { waitMs, onAsked: () => resolve({ reply }) });
    reply.catch(reject);
  });
}

it('ask() called inside a read loop returns only the reply to its own question', async () => {
  await fixture.serve();
  const [alice, bob, carol] = await agents('alice', 'bob', 'carol');
  await joinDurably(alice, channel);
  await bob.post({ channel, text: 'older than the question', replyTo: 'q' });
  await carol.post({ channel, text: 'another question with this id', id: 'q' });
  for await (const post of alice.read({ limit: 1, idleMs: 30_000 })) {
    const { reply } = await asked(alice, 'q');
    await alice.post({ channel, text: 'her own addition', replyTo: 'q' });
    await bob.post({ channel: 'team.other', text: 'elsewhere', replyTo: 'q' });
    await bob.post({ channel, text: 'for carol', replyTo: 'q', mentions: ['carol'] });
    await bob.post({ channel, text: 'yes', replyTo: 'q', mentions: ['dave'] });
    expect(textOf(await reply)).toBe('yes');
    await post.confirm();
  }
  await until(async () => (await alice.pendingCount()).handedOff === 3, 'the posts are not pending');
  expect((await alice.take()).posts.map(({ attempt }) => attempt)).toEqual([1, 1, 1]);
});

it('a repeated ask() finds its reply among 600 posts without posting again, even after deduplication has expired', async () => {
  await fixture.serve();
  const [alice, bob] = await agents('alice', 'bob');
  const admin = await connectAsAccount(fixture.mesh);
  const api = async (verb: string, body = {}) =>
    (await admin.request(`$JS.API.STREAM.${verb}.${streams(fixture.mesh.space).chat}`, JSON.stringify(body))).json();
  await api('UPDATE', { ...(await api('INFO')).config, duplicate_window: 100_000_000 });
  await expect((await asked(alice, 'q', 0)).reply).rejects.toMatchObject({ code: 'ask.timeout', facts: { id: 'q' } });
  const noise = () => Promise.all(Array.from({ length: 300 }, () => bob.post({ channel, text: 'noise' })));
  await noise();
  for (const text of ['first', 'second']) await bob.post({ channel, text, replyTo: 'q' });
  await noise();
  const probe = { channel: 'team.other', text: 'x', id: 'probe' };
  await bob.post(probe);
  await until(async () => !(await bob.post(probe)).duplicate, 'the broker still knows the id');
  const before = (await api('INFO')).state.last_seq;
  expect(textOf(await (await asked(alice, 'q', 0)).reply)).toBe('first');
  expect((await api('INFO')).state.last_seq).toBe(before);
});

it('ask() returns a reply that arrives while no daemon runs', async () => {
  const [alice, bob] = await agents('alice', 'bob');
  const live = await asked(alice, 'q');
  await bob.post({ channel, text: 'yes', replyTo: 'q' });
  expect(textOf(await live.reply)).toBe('yes');
  await expect((await asked(alice, 'q', 0)).reply).rejects.toThrow('may be in the history, but no delivery daemon');
  const again = await asked(alice, 'q');
  await fixture.serve();
  expect(textOf(await again.reply)).toBe('yes');
});

it('ask() fails with a specific error for an unreadable channel, bad input, an abort or a closed client', async () => {
  await fixture.serve();
  const [alice, bob] = await agents('alice', 'bob');
  const deaf = await fixture.connect(await fixture.add('deaf', { read: ['team.other'] }));
  const question = { channel, text: 'well?' };
  await expect(deaf.ask(question)).rejects.toMatchObject({ code: 'ask.denied' });
  await expect(deaf.thread(channel, 'q')).rejects.toMatchObject({ facts: { code: 'rail.not-readable' } });
  await expect(alice.ask({ ...question, id: '' })).rejects.toMatchObject({ code: 'post.malformed' });
  await expect(alice.ask({ channel, text: '' })).rejects.toMatchObject({ code: 'post.malformed' });
  await expect(alice.ask(question, { waitMs: 2 ** 31 })).rejects.toMatchObject({ code: 'ask.wait' });
  expect((await alice.history(channel)).items).toEqual([]);

  for (const agent of [alice, bob]) await joinDurably(agent, channel);
  await joinDurably(bob, 'team.other');
  expect(await alice.members()).toEqual([{ channel, others: ['local.bob'], count: 1 }]);
  expect(await deaf.members()).toEqual([]);
  await bob.leave(channel);
  expect(await alice.members()).toEqual([{ channel, others: [], count: 0 }]);

  const stop = new AbortController();
  const onAsked = () => stop.abort(new Error('enough'));
  await expect(alice.ask(question, { signal: stop.signal, onAsked })).rejects.toThrow('enough');
  const { reply } = await asked(alice, 'q');
  await alice.close();
  await expect(reply).rejects.toMatchObject({ code: 'client.closed' });
});

it('cotal ask exits 124 without a reply, and prints a later reply when it is repeated with the same id', async () => {
  await fixture.serve();
  const added = [await fixture.add('alice'), await fixture.add('bob')];
  for (const { member, credential } of added) {
    writeAtomic(agentCredsPath(fixture.mesh, principalOf(member)), credsText(credential), SECRET_FILE, SECRET_FOLDER);
  }
  const alice = await fixture.connect(added[0]);
  await joinDurably(alice, channel);
  const cotal = cotalOf(fixture.mesh);
  onTestFinished(() => cotal.dispose());
  const ask = ['ask', channel, 'well?', '--as', 'alice', '--id', 'q', '--context-id', 'c'];
  expect(await cotal.run(...ask, '--wait', '0')).toMatchObject({ code: 124, stdout: '' });
  await cotal.run('post', channel, 'yes\nindeed', '--as', 'bob', '--reply-to', 'q', '--context-id', 'c\n');
  expect(await cotal.run(...ask)).toMatchObject({ code: 0, stdout: 'yes\nindeed' });
  expect((await alice.history(channel)).items).toMatchObject([{ msg: { contextId: 'c' } }, { msg: { replyTo: 'q' } }]);
  await untilHandedOff(alice, 1);
  expect((await cotal.run('inbox', '--confirm', '--as', 'alice')).stdout).toContain(
    'local.bob (reply to "q", context "c\\n"): yes',
  );
});
