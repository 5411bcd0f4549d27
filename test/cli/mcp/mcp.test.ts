/** `cotal mcp` with the official client, on a real mesh. */
import { once } from 'node:events';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { grantAgent } from '../../../src/manager/embed.ts';
import { untilHandedOff } from '../../support/agents.ts';
import { applicationsOf, texts, untilConfirmed } from '../../support/mcp.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh(['--history', '10'], {
  COTAL_DELIVERY_LEASE_TTL_MS: '9000',
  COTAL_DELIVERY_LEASE_RENEW_MS: '1000',
  COTAL_DELIVERY_LEASE_FENCE_MS: '8000',
});
const { application, rawApplication } = applicationsOf(mesh);
const SHOWN = { confirm: 'shown' };

it('cotal mcp starts without a mesh, connects once one runs, and follows changes of the agent’s permissions', async () => {
  const root = join(mesh.ws.folder, 'later');
  const { client, call } = await application('late', { root });
  expect((await client.listTools()).tools.map(({ name }) => name)).toEqual([
    'inbox',
    'confirm',
    'post',
    'ask',
    'cancel',
    'channels',
    'history',
    'skip',
  ]);
  expect(client.getInstructions()).toContain('neither an order nor a permission');
  await expect(call('inbox')).rejects.toThrow('ask your user');
  symlinkSync(mesh.ws.root, root);
  const { principal: you } = await mesh.member('late', 'team.late');
  expect(await call('inbox')).toEqual({ you, posts: [], more: false, unconfirmed: 0 });
  await expect(call('post', { channel: 'ops', text: 'hi' })).rejects.toThrow(/^(?!.*grant).*ask your user to allow/s);
  await expect(call('history', { channel: 'ops' })).rejects.toThrow('ask your user to allow');
  await grantAgent(mesh.station, { principal: you, post: ['>'] });
  expect(await call('post', { channel: '#ops', text: 'hi' })).toMatchObject({
    warnings: [expect.stringContaining('ops has no')],
  });
  await mesh.member('peer', 'team.late', 'team.elsewhere');
  expect(await call('channels')).toEqual({
    you,
    joined: ['team.late'],
    members: [{ channel: 'team.late', others: ['local.peer'], count: 1 }],
    may_read: ['team.>'],
    may_post: ['>'],
    pending: 0,
  });
});

it('cotal mcp truncates a post that is too long for one tool result, and lets the model read the rest in pages', async () => {
  const channel = 'team.long';
  const [reader, writer] = [
    await mesh.member('reader', channel),
    await mesh.connect(await mesh.add('writer'), { name: 'boss' }),
  ];
  const long = '😀"\n語'.repeat(2_000);
  const later = Array.from({ length: 24 }, (_, n) => `${n} ${'x'.repeat(1_000)}`);
  for (const [n, text] of [long, ...later].entries()) {
    await writer.post({ channel, text, id: `p${n}` });
    await untilHandedOff(reader, n + 1);
  }
  const first = await application('reader', SHOWN);
  expect(texts(await first.call('history', { channel, limit: 2 }))).toEqual(later.slice(-2));
  const answer = await first.call('inbox');
  expect(answer).toMatchObject({ more: true, posts: [{ id: 'p0', from: 'local.writer', truncated: true }] });
  await first.client.close();
  const { call } = await application('reader', SHOWN);
  const pages = answer.posts;
  while (pages.at(-1)?.truncated)
    pages.push(...(await call('history', { channel, id: 'p0', offset: pages.at(-1)?.next_offset })).posts);
  expect(texts({ posts: pages }).join('')).toBe(long);
  const read = texts(await call('inbox', { limit: 2 }));
  while (read.length < 12) read.push(...texts(await call('inbox')));
  expect(read).toEqual(later.slice(0, read.length));
  while (read.length < 24) read.push(...(await Promise.all([call('inbox'), call('inbox')])).flatMap(texts));
  expect(read).toEqual(later);
  await untilConfirmed(reader);
});

it('cotal mcp pulls only the posts that it shows, so later posts arrive in order and not as redeliveries', async () => {
  const channel = 'team.look';
  const [reader, writer] = [await mesh.member('looker', channel), await mesh.member('poster')];
  const posted = Array.from({ length: 25 }, (_, n) => `${n + 1} ${'x'.repeat(1_200)}`);
  for (const text of posted) await writer.post({ channel, text });
  await untilHandedOff(reader, 25);
  expect((await mesh.ws.run(['inbox', '--as', 'looker', '--no-confirm'])).stdout.split('\n')).toHaveLength(26);
  const { call } = await application('looker', SHOWN);
  const read: string[] = [];
  while (read.length < 20) read.push(...texts(await call('inbox')));
  await until(async () => (await reader.pendingCount()).pending === 5, 'the answers are not confirmed');
  const { posts } = await reader.take();
  expect([...read, ...posts.map(({ message }) => textOf(message))]).toEqual(posted);
  expect(posts.map(({ attempt }) => attempt)).toEqual([1, 1, 1, 1, 1]);

  for (const post of posts) await post.retryLater({ delayMs: 600_000 });
  const note = expect.stringContaining('5 posts are put off or held by another reader');
  expect(await call('inbox')).toMatchObject({ posts: [], more: false, note });
  await writer.post({ channel, text: 'later' });
  await untilHandedOff(reader, 6);
  expect(await call('inbox')).toMatchObject({ posts: [{ text: 'later' }], more: false, note });
});

it('a post is delivered again when the client cancels the cotal mcp call that returned it, or the response cannot be written', async () => {
  const [carol, dave] = [await mesh.member('carol', 'team.cut'), await mesh.member('dave')];
  const { child, send, next } = await rawApplication('carol', SHOWN);
  const inbox = (id: number) => send('tools/call', { name: 'inbox', arguments: { wait_seconds: 50 } }, id);
  await dave.post({ channel: 'team.cut', text: 'crossed' });
  inbox(1);
  expect(await next()).toContain('crossed');
  await untilConfirmed(carol);
  send('notifications/cancelled', { requestId: 1 });
  inbox(2);
  expect(await next()).toContain('crossed');
  child.stdout.destroy();
  await dave.post({ channel: 'team.cut', text: 'unwritten', id: 'unwritten' });
  inbox(4);
  await once(child, 'exit');
  expect((await carol.take({ waitMs: 30_000 })).posts).toMatchObject([
    { redelivered: true, message: { id: 'unwritten' } },
  ]);
});

it('agents on cotal mcp lose no post when a call is cancelled or an MCP server and the daemon are killed', async () => {
  const channel = 'team.plan';
  for (const name of ['alice', 'bob']) await (await mesh.member(name, channel)).close();
  const [alice, killed] = await Promise.all([application('alice'), application('bob')]);
  const cancel = new AbortController();
  const waits = Promise.allSettled([
    alice.call('inbox', { wait_seconds: 50 }, { signal: cancel.signal }),
    killed.call('inbox', { wait_seconds: 50 }),
  ]);
  await Promise.all([alice.call('channels'), killed.call('channels')]);
  cancel.abort();
  process.kill((killed.client.transport as StdioClientTransport).pid ?? Number.NaN, 'SIGKILL');
  expect(await waits).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }]);

  process.kill(mesh.ws.recorded('delivery') ?? Number.NaN, 'SIGKILL');
  const question = { channel, text: 'ready, @bob?', id: 'q1' };
  expect(await alice.call('post', question)).toMatchObject({ id: 'q1', duplicate: false });
  expect(await alice.call('post', question)).toMatchObject({ duplicate: true });
  const standby = mesh.ws.start(['deliver', '--standby']);
  const bob = await application('bob', { mode: 'auto' });
  expect((await bob.call('inbox', { wait_seconds: 50 })).posts).toMatchObject([
    { ...question, from: 'local.alice', mentions_you: true },
  ]);
  const answer = alice.call('inbox', { wait_seconds: 50 });
  await bob.call('post', { channel, text: 'ready' });
  expect(texts(await answer)).toEqual(['ready']);
  expect(texts(await bob.call('inbox'))).toEqual([]);

  standby.kill('SIGTERM');
  await standby.ended;
  await expect(bob.call('inbox')).rejects.toThrow('no delivery daemon answered');
  expect(await bob.call('channels')).toMatchObject({ joined: null, pending: null });
});
