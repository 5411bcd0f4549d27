/** `cotal mcp` loses nothing and blocks nothing: explicit confirmation, late cancellations, and what applications send. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import type { Answer } from '../../../src/connectors/mcp/inbox-answer.ts';
import { grantAgent } from '../../../src/manager/embed.ts';
import { untilHandedOff } from '../../support/agents.ts';
import { applicationsOf, texts } from '../../support/mcp.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

const mesh = new RunningMesh();
const { application, rawApplication } = applicationsOf(mesh);

/** A member of a channel of its own name, with these posts pending. */
async function reading(name: string, ...posts: string[]) {
  const channel = `team.${name}`;
  const [reader, writer] = [await mesh.member(name, channel), await mesh.member(`${name}_peer`)];
  for (const [at, text] of posts.entries()) await writer.post({ channel, text, id: `p${at + 1}` });
  await untilHandedOff(reader, posts.length);
  return { channel, reader, writer };
}

it('cotal mcp --confirm explicit leaves a shown post pending until the model confirms it or replies to it', async () => {
  const posted = Array.from({ length: 12 }, (_, n) => `${n} ${'x'.repeat(2_000)}`);
  const { channel, reader, writer } = await reading('holder', ...posted);
  const { client, call } = await application('holder', { confirm: 'explicit' });
  const shown: Answer['posts'] = [];
  for (let more = true; more;) {
    const answer = await call('inbox');
    expect(answer.unconfirmed).toBe(shown.push(...answer.posts));
    more = answer.more === true;
  }
  expect(texts({ posts: shown })).toEqual(posted);
  expect(await call('inbox')).toEqual({
    you: reader.principal,
    posts: [],
    more: false,
    unconfirmed: 12,
    note: expect.stringContaining('again'),
  });
  expect((await reader.take()).posts).toEqual([]);

  const receipts = shown.slice(0, 10).map(({ receipt }) => receipt);
  await expect(call('confirm', { receipts: [...receipts, 'typo'] })).rejects.toThrow(/"typo".*Nothing was confirmed/s);
  expect((await reader.pendingCount()).pending).toBe(12);
  await grantAgent(mesh.station, { principal: reader.principal, read: [channel] });
  for (const _ of [1, 2]) expect(await call('confirm', { receipts })).toEqual({ unconfirmed: 2 });

  const waiting = call('inbox', { wait_seconds: 50 });
  const asked = writer.ask({ channel, text: 'well?', id: 'p11 twin', contextId: 'c' });
  expect((await waiting).posts).toMatchObject([{ text: 'well?', context_id: 'c' }]);
  const reply = { channel, text: 'yes', reply_to: 'p11 twin', id: 'r' };
  expect(await call('post', reply)).toEqual({
    id: 'r',
    seq: expect.any(Number),
    duplicate: false,
    delivery: 'durable',
    confirmed: true,
  });
  expect(await asked).toMatchObject({ contextId: 'c', mentions: ['holder_peer'], hops: 1 });
  expect(await call('post', { ...reply, reply_to: 'p11' })).toMatchObject({ duplicate: true, confirmed: false });
  expect((await call('history', { channel, limit: 1 })).posts).toMatchObject([{ reply_to: 'p11 twin' }]);

  expect((await call('inbox', { again: true })).posts).toMatchObject([{ id: 'p11', repeated: true }, { id: 'p12' }]);
  await client.close();
  expect((await reader.take()).posts.map(({ message }) => textOf(message))).toEqual(posted.slice(10));
});

it('by default, a post that the model has only seen stays pending when its application ends', async () => {
  const { reader } = await reading('mortal', 'seen');
  const { client, call } = await application('mortal');
  expect(texts(await call('inbox'))).toEqual(['seen']);
  await client.close();
  expect((await reader.pendingCount()).pending).toBe(1);
  expect(texts(await (await application('mortal')).call('inbox', { wait_seconds: 50 }))).toEqual(['seen']);
});

it('cotal mcp refuses to confirm by a post id that two unconfirmed posts share', async () => {
  const { channel, reader } = await reading('twins', 'one');
  await (await mesh.member('twins_other')).post({ channel, text: 'two', id: 'p1' });
  await untilHandedOff(reader, 2);
  const { call } = await application('twins', { confirm: 'explicit' });
  const { posts } = await call('inbox');
  await expect(call('confirm', { receipts: ['p1'] })).rejects.toThrow('2 of your unconfirmed posts');
  await expect(call('post', { channel, text: 'yes', reply_to: 'p1' })).rejects.toThrow('give the number');
  await call('post', { channel, text: 'yes', reply_to: posts[1].receipt });
  expect(texts(await call('inbox', { again: true }))).toEqual(['one']);
  await reader.leave(channel);
  expect(await call('inbox', { again: true })).toMatchObject({ posts: [], more: false, unconfirmed: 0 });
});

it.each([
  { name: 'late', confirm: 'shown', when: 'one call later' },
  { name: 'instant', confirm: 'shown', when: 'at once' },
  { name: 'held', confirm: 'explicit', when: 'at once' },
])(
  'cotal mcp --confirm $confirm shows later posts although the MCP client cancels each inbox call after its answer ($when)',
  async ({ name, confirm }) => {
    const { reader } = await reading(name, 'p1', 'p2', 'p3', 'p4', 'p5');
    const { send, next } = await rawApplication(name, { confirm });
    let id = 0;
    const call = async (tool: string, input = {}) => {
      send('tools/call', { name: tool, arguments: input }, ++id);
      return JSON.parse(await next()).result.structuredContent;
    };
    const inbox = async () => {
      const [answer, requestId] = [await call('inbox', { limit: 1 }), id];
      // It waits until the posts of the last answer are settled.
      if (name === 'late') await call('channels');
      send('notifications/cancelled', { requestId });
      return texts(answer);
    };
    const seen: string[] = [];
    while (seen.length < 9 && !seen.includes('p3')) seen.push(...(await inbox()));
    expect(seen.join(' ')).toMatch(name === 'instant' ? /^(p1 ){2,3}(p2 ){2,3}p3$/ : /^p1 p1 p2 p2 p3$/);
    await grantAgent(mesh.station, { principal: reader.principal, read: ['other'] });
    expect(await inbox()).toEqual([]);
  },
);

it('cotal mcp keeps serving despite out-of-range or null tool arguments, an oversized request and an unwritable home folder', async () => {
  const long = 'x'.repeat(9_000);
  const { channel, writer } = await reading('plain', long, 'after');
  await mesh.shell('cotal agent export plain --out plain.creds');
  const home = join(mesh.ws.folder, 'no-folder');
  writeFileSync(home, '');
  const { call } = await application(join(mesh.ws.root, 'plain.creds'), { home });
  const [first] = (await call('inbox', { limit: 0, wait_seconds: -1, wait_for_previous: true })).posts;
  expect(texts(await call('inbox', { limit: 100, wait_seconds: 600 }))).toEqual(['after']);
  const [rest] = (await call('history', { channel, id: first.id, seq: null, offset: first.next_offset })).posts;
  expect(first.text + rest.text).toBe(long);
  await Promise.all(Array.from({ length: 200 }, () => writer.post({ channel, text: 'later' })));
  expect(texts(await call('history', { channel, id: 'p2' }))).toEqual(['after']);
  expect(texts(await call('history', { channel, limit: 1_000, id: '', seq: 0, offset: 0 }))).toContain('later');
  await expect(call('post', { channel, text: 'hi', replyTo: 'p1' })).rejects.toThrow('replyTo');
  await expect(call('post', { channel, text: '"},"id":1,\\'.repeat(1_000_000) })).rejects.toThrow(
    'the limit is 4194304',
  );
  const filled = { mention: null, id: '', reply_to: '', context_id: null };
  expect(await call('post', { channel, text: 'hi', ...filled })).toMatchObject({ duplicate: false });
});
