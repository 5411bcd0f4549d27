/** `cotal mcp` takes arguments in the forms in which applications send them. */
import { expect, it } from 'vitest';
import { addAgent } from '../../../src/manager/embed.ts';
import { untilHandedOff } from '../../support/agents.ts';
import { applicationsOf, texts } from '../../support/mcp.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

const mesh = new RunningMesh();
const { application } = applicationsOf(mesh);

it('numbers, booleans and lists may come as text, a text as a number, and a post’s number with its #', async () => {
  const channel = 'team.forms';
  const [reader, writer] = [await mesh.member('reader', channel), await mesh.member('writer')];
  const seqs = [];
  for (const text of ['error 404', 'two', 'three', '@reader four']) {
    seqs.push((await writer.post({ channel, text, id: text, mentions: text[0] === '@' ? ['reader'] : [] })).seq);
  }
  await untilHandedOff(reader, 4);
  const { call, client } = await application('reader');
  const history = async (filters) => texts(await call('history', { channel, ...filters }));

  expect(await history({ limit: '1', before: `#${seqs[2]}` })).toEqual(['two']);
  expect(await history({ after: ` ${seqs[1]}`, limit: '1.0' })).toEqual(['three']);
  expect(await history({ seq: `#${seqs[1]}`, offset: '1' })).toEqual(['wo']);
  expect(await history({ search: 404 })).toEqual(['error 404']);
  for (const blank of ['', 0, null]) {
    const filters = ['search', 'from', 'since', 'until', 'after', 'before', 'thread', 'id', 'seq'];
    expect(await history({ limit: 1, ...Object.fromEntries(filters.map((name) => [name, blank])) })).toEqual([
      '@reader four',
    ]);
  }
  expect(await history({ search: '0', after: '0', thread: '0' })).toEqual(['error 404']);
  expect(await history({ limit: 1, from: '0', since: '0', until: '0' })).toEqual(['@reader four']);

  expect(await call('skip', { channel, up_to: '0' })).toMatchObject({ skipped: 0 });
  expect(await call('skip', { channel, up_to: `#${seqs[0]}` })).toMatchObject({ skipped: 1 });
  expect(texts(await call('inbox', { addressed: 'true', wait_for_previous: 'x' }))).toEqual(['@reader four']);
  expect(texts(await call('inbox', { addressed: 'False', limit: '1', wait_seconds: '10.5' }))).toEqual(['two']);

  for (const input of [
    { reply_to: seqs[1], mention: 'ann' },
    { reply_to: `#${seqs[2]}`, mention: '["ann", "bo"]' },
    { reply_to: 'two', mention: '' },
  ]) {
    await call('post', { channel, text: 42, ...input });
  }
  expect((await writer.history(channel, { limit: 3 })).items.map(({ msg }) => msg)).toMatchObject([
    { replyTo: 'two', mentions: expect.arrayContaining(['ann']), parts: [{ text: '42' }] },
    { replyTo: 'three', mentions: expect.arrayContaining(['ann', 'bo']) },
    { replyTo: 'two' },
  ]);
  await expect(call('post', { channel, text: 'x', reply_to: `${seqs[1]}` })).rejects.toThrow('has this id');

  const { tools } = await client.listTools();
  expect(tools.find(({ name }) => name === 'skip')).toMatchObject({
    annotations: { destructiveHint: true },
    inputSchema: { properties: { up_to: { type: 'integer' } }, required: ['channel', 'up_to'] },
  });
});

it('an argument that can have no effect is refused by name, and nothing is sent', async () => {
  const channel = 'team.refused';
  await addAgent(mesh.station, { name: 'strict', read: ['team.>'], post: ['team.>'], direct: true });
  const { call } = await application('strict');
  await call('ask', { channel, text: 'first?', id: 'q', wait_seconds: '0' });
  for (const [tool, input, named] of [
    ['inbox', { limit: 'many' }, 'limit'],
    ['inbox', { limit: '#3' }, 'limit'],
    ['inbox', { addressed: 'maybe' }, 'addressed'],
    ['skip', { channel, up_to: '' }, 'up_to'],
    ['skip', { channel, up_to: '0x10' }, 'up_to'],
    ['post', { channel, text: 'x', reply_to: 1.5 }, 'reply_to'],
    ['post', { channel, text: 'x', reply_to: 0 }, 'omit it if this is no reply'],
    ['post', { channel, text: 'x', id: 2 ** 60 }, 'id'],
    ['history', { channel, id: 'q', search: 'other' }, 'search cannot go with id'],
    ['history', { channel, seq: 1, since: '1h' }, 'since cannot go with seq'],
    ['ask', { to: 'strict', from: 'other', text: 'x', wait_seconds: 0 }, 'from cannot go with to'],
    ['ask', { id: 'q', context_id: 'new', wait_seconds: 0 }, 'context_id cannot go with'],
  ]) {
    await expect(call(tool, input), named).rejects.toThrow(named);
  }
  expect(texts(await call('history', { channel: '>', from: 'strict' }))).toEqual(['first?']);

  await (await mesh.member('eager')).post({ channel, text: 'me', replyTo: 'q' });
  expect(await call('ask', { id: 'q', from: 'other', wait_seconds: 0.2 })).toMatchObject({ outcome: 'waiting' });
  expect(await call('ask', { id: 'q', from: 'eager' })).toMatchObject({ outcome: 'answered' });
});

it('a time that a tool has shown finds its post, also if the sender’s clock is ahead', async () => {
  const channel = 'team.times';
  const [reader, writer] = [await mesh.member('timely', channel), await mesh.member('ahead')];
  const now = Date.now;
  Date.now = () => now() + 3_600_000;
  const posting = writer.post({ channel, text: 'early' });
  Date.now = now;
  await posting;
  await untilHandedOff(reader, 1);
  const { call } = await application('timely');
  const [{ at }] = (await call('inbox')).posts;
  expect(Date.parse(at)).toBeGreaterThan(now());
  const { posts } = await call('history', { channel, since: at });
  expect(texts({ posts })).toEqual(['early']);
  for (const time of [at, posts[0].stored_at]) {
    expect(texts(await call('history', { channel: 'team.>', since: time, until: time }))).toEqual(['early']);
  }
});
