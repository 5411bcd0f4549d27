/** A model can use an id that MCP shows with U+FFFD, also beside another id that looks the same. */
import { expect, it } from 'vitest';
import { addAgent } from '../../src/manager/embed.ts';
import { joinDurably, untilHandedOff } from '../support/agents.ts';
import { applicationsOf, untilConfirmed } from '../support/mcp.ts';
import { HALF, SHOWN } from '../support/odd-text.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { RunningMesh } from '../support/running-mesh.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const { application } = applicationsOf(mesh);

it('an id that MCP shows with U+FFFD still reads on, answers and confirms its own post', async () => {
  // The server itself cuts this id within its emoji.
  const long = `${'x'.repeat(199)}🎉`;
  const { channel, reader, writer } = await mesh.pending('ids', [
    { id: HALF, text: 'question' },
    { id: long, text: 'long id' },
    { id: 'note \udce9', text: 'y'.repeat(8_000) },
  ]);
  const { call } = await application('ids', { confirm: 'explicit' });
  const posts = [...(await call('inbox', { limit: 2 })).posts, ...(await call('inbox')).posts];
  expect(posts.map(({ id }) => id)).toEqual([SHOWN, `${'x'.repeat(199)}\ufffd`, 'note \ufffd']);

  for (const { id } of posts.slice(0, 2)) {
    expect(await call('post', { channel, reply_to: id, text: 'yes' })).toMatchObject({ confirmed: true });
  }
  expect((await writer.history(channel, { limit: 2 })).items.map(({ msg }) => msg.replyTo)).toEqual([HALF, long]);
  const readOn = { channel, id: posts[2].id, offset: posts[2].next_offset };
  expect(await call('history', readOn)).toMatchObject({ complete: true });
  expect(await (await application('ids')).call('history', readOn)).toMatchObject({ complete: true });
  expect(await call('confirm', { receipts: [posts[2].id] })).toEqual({ unconfirmed: 0 });
  await untilConfirmed(reader);
});

it('a direct reply finds such an id, and two ids that look the same are never guessed', async () => {
  const [asker, model] = await Promise.all(
    ['asker', 'asked'].map(async (name) => mesh.connect(await addAgent(mesh.station, { name, direct: true }))),
  );
  const { call } = await application('asked', { confirm: 'explicit' });
  await asker.post({ to: 'asked', id: HALF, text: 'seen in the history' });
  await call('history', { channel: 'to.asked' });
  await call('post', { reply_to: SHOWN, text: 'yes' });
  expect(await asker.job({ to: 'asked', id: HALF })).toMatchObject({ state: 'answered' });

  for (const id of ['twin \ud83c', 'twin \ufffd']) await asker.post({ to: 'asked', id, text: 'twin' });
  await untilHandedOff(model, 3);
  const { posts } = await call('inbox');
  await expect(call('confirm', { receipts: ['twin \ufffd'] })).rejects.toThrow(/2 /);
  await expect(call('post', { to: 'asker', reply_to: 'twin \ufffd', text: 'no' })).rejects.toThrow(/receipt/);
  await expect(call('post', { reply_to: 'twin \ufffd', text: 'no' })).rejects.toThrow(/receipt/);
  await expect(call('post', { channel: 'to.asker', reply_to: 'twin \ufffd', text: 'no' })).rejects.toThrow(
    /receipt.*no "channel"/,
  );
  expect(await call('post', { reply_to: posts[1].receipt, text: 'yes' })).toMatchObject({ confirmed: true });
  expect(await asker.job({ to: 'asked', id: 'twin \ud83c' })).toMatchObject({ state: 'answered' });
  expect(await call('post', { to: 'asker', reply_to: `#${posts[2].seq}`, text: 'yes' })).toMatchObject({
    confirmed: true,
  });
  expect(await asker.job({ to: 'asked', id: 'twin \ufffd' })).toMatchObject({ state: 'answered' });
});

it('a reply by a receipt that is also another post’s id is advised to name the sender', async () => {
  const sender = await mesh.connect(await addAgent(mesh.station, { name: 'mimic', direct: true }));
  await addAgent(mesh.station, { name: 'mimicked', direct: true });
  const { call } = await application('mimicked', { confirm: 'explicit' });
  await sender.post({ to: 'mimicked', id: 'first', text: 'question' });
  const [{ receipt }] = (await call('inbox', { wait_seconds: 50 })).posts;
  await sender.post({ to: 'mimicked', id: receipt, text: 'another' });
  await call('history', { channel: 'to.mimicked' });
  await expect(call('post', { reply_to: receipt, text: 'yes' })).rejects.toThrow('to "local.mimic"');
  await call('post', { to: 'local.mimic', reply_to: receipt, text: 'yes' });
  expect(await sender.job({ to: 'mimicked', id: 'first' })).toMatchObject({ state: 'answered' });
});

it.each(['channel', 'direct'])(
  'a reply to a post that only history has shown does not confirm one that looks the same: %s',
  async (kind) => {
    const [from, to] = [`${kind}_author`, `${kind}_reader`];
    const grant = { direct: true, read: ['team.>'], post: ['team.>'] };
    const [sender, model] = await Promise.all(
      [from, to].map(async (name) => mesh.connect(await addAgent(mesh.station, { name, ...grant }))),
    );
    const channel = kind === 'direct' ? `to.${to}` : 'team.alike';
    const [there, back] = kind === 'direct' ? [{ to }, { to: from }] : [{ channel }, { channel }];
    if (kind === 'channel') await joinDurably(model, channel);
    const ids = ['twin \ud83c', 'twin \ud83d'];
    for (const id of ids) await sender.post({ ...there, id, text: 'twin' });
    await untilHandedOff(model, 2);
    const { call } = await application(to, { confirm: 'explicit' });
    const [{ receipt }] = (await call('inbox', { limit: 1 })).posts;
    const [, { id, seq }] = (await call('history', { channel })).posts;

    await expect(call('post', { ...back, reply_to: id, text: 'no' })).rejects.toThrow(
      /the id "twin \ufffd" can mean 2 posts.*receipt/s,
    );
    expect(await call('post', { ...back, reply_to: `#${seq}`, text: 'yes' })).toMatchObject({ confirmed: false });
    expect(await call('post', { ...back, reply_to: receipt, text: 'yes' })).toMatchObject({ confirmed: true });
    const replies = await sender.history(back.channel ?? `to.${from}`, { from: to });
    expect(replies.items.map(({ msg }) => msg.replyTo)).toEqual(ids.toReversed());
  },
);

it('a refusal quotes an id as it was shown, so that the model can copy it into its reply', async () => {
  const { channel } = await mesh.pending('quoted', [{ id: HALF, text: 'question' }]);
  const { call } = await application('quoted', { confirm: 'explicit' });
  await call('inbox');
  const refusal = await call('post', { reply_to: SHOWN, text: 'yes' }).catch(({ message }) => message);
  const [, copied] = /a reply to "(.*?)" needs its destination/.exec(refusal);
  expect(await call('post', { channel, reply_to: copied, text: 'yes' })).toMatchObject({ confirmed: true });
});

it('a reply to a confirmed post does not confirm a pending one that looks the same', async () => {
  const { channel } = await mesh.pending('late', [
    { id: 'twin \ud83c', text: 'confirmed' },
    { id: 'twin \ud83d', text: 'pending' },
  ]);
  const { call } = await application('late', { confirm: 'explicit' });
  const [{ id, receipt }] = (await call('inbox')).posts;
  await call('confirm', { receipts: [receipt] });
  await expect(call('post', { channel, reply_to: id, text: 'no' })).rejects.toThrow(/2 posts/);
  expect(await call('confirm', { receipts: [receipt] })).toEqual({ unconfirmed: 1 });
});

it.each(['inbox', 'history'])('a real U+FFFD does not win a reply after %s has shown its look-alike', async (tool) => {
  const name = `real_${tool}`;
  const { channel, reader } = await mesh.pending(name, [{ id: HALF, text: 'half' }]);
  await (await mesh.member(`${name}_other`)).post({ channel, id: SHOWN, text: 'real' });
  await untilHandedOff(reader, 2);
  const { call } = await application(name);
  await call(tool, tool === 'history' ? { channel } : {});
  await expect(call('post', { channel, reply_to: SHOWN, text: 'no' })).rejects.toThrow(/2 posts/);
});

it('naming the sender tells two direct posts apart whose ids look the same', async () => {
  const [left, right] = await Promise.all(
    ['left', 'right', 'middle'].map(async (name) => mesh.connect(await addAgent(mesh.station, { name, direct: true }))),
  );
  const jobs = [
    ['left', left, { to: 'middle', id: 'twin \ud83c' }],
    ['right', right, { to: 'middle', id: 'twin \ufffd' }],
  ];
  for (const [, sender, job] of jobs) await sender.post({ ...job, text: 'twin', contextId: 'talk' });
  const { call } = await application('middle');
  await call('inbox', { limit: 1, wait_seconds: 50 });
  await call('history', { channel: 'to.middle' });
  const reply = { reply_to: 'twin \ufffd', text: 'yes' };
  await expect(call('post', reply)).rejects.toThrow(/needs its destination/);
  for (const [to, sender, job] of jobs) {
    await call('post', { ...reply, to });
    expect(await sender.job(job)).toMatchObject({ state: 'answered', reply: { contextId: 'talk' } });
  }
});

it.each(['post', 'history'])(
  'a follow-up to the model’s own post, as %s shows it, does not confirm a received one that looks the same',
  async (tool) => {
    const [to, from] = [`${tool}_partner`, `${tool}_follower`];
    const partner = await mesh.connect(await addAgent(mesh.station, { name: to, direct: true }));
    await addAgent(mesh.station, { name: from, direct: true, read: ['to.>'] });
    const { call } = await application(from, { confirm: 'explicit' });
    const posted = await call('post', { to, id: 'twin \ud83c', text: 'own' });
    await partner.post({ to: from, id: 'twin \ud83d', text: 'received' });
    const [own] = tool === 'post' ? [posted] : (await call('history', { channel: `to.${to}` })).posts;
    const [{ receipt }] = (await call('inbox', { wait_seconds: 50 })).posts;

    const reply = { to, text: 'more' };
    await expect(call('post', { ...reply, reply_to: own.id })).rejects.toThrow(/2 posts/);
    await expect(call('post', { text: 'more', reply_to: own.id })).rejects.toThrow(/2 posts|needs its destination/);
    expect(await call('post', { ...reply, reply_to: `#${own.seq}` })).toMatchObject({ confirmed: false });
    expect(await call('post', { ...reply, reply_to: receipt })).toMatchObject({ confirmed: true });
    const { items } = await partner.history(`to.${to}`);
    expect(items.slice(1).map(({ msg }) => msg.replyTo)).toEqual(['twin \ud83c', 'twin \ud83d']);
  },
);

it('without receipts, two ids that look the same are refused, and their numbers tell them apart', async () => {
  const ids = ['twin \ud83c', 'twin \ufffd'];
  const { channel, writer } = await mesh.pending(
    'twins',
    ids.map((id) => ({ id, text: 'twin' })),
  );
  const { call } = await application('twins');
  const { posts } = await call('inbox');
  await expect(call('post', { channel, reply_to: posts[0].id, text: 'no' })).rejects.toThrow(/its seq.*"#9"/);
  for (const { seq } of posts) await call('post', { channel, reply_to: `#${seq}`, text: 'yes' });
  expect((await writer.history(channel, { from: 'twins' })).items.map(({ msg }) => msg.replyTo)).toEqual(ids);
});

it('a context id that MCP shows with U+FFFD continues its conversation', async () => {
  const { channel, writer } = await mesh.pending('context', [{ id: 'first', contextId: HALF, text: 'question' }]);
  const { call } = await application('context');
  const [{ id, context_id }] = (await call('inbox')).posts;
  await call('post', { channel, reply_to: id, context_id, text: 'reply' });
  await call('post', { channel, context_id, text: 'follow-up' });
  await call('ask', { channel, context_id, text: 'question', wait_seconds: 0 });
  expect((await writer.history(channel)).items.map(({ msg }) => msg.contextId)).toEqual(Array(4).fill(HALF));
});

it('a reply keeps the context of its own post, although another context looks the same', async () => {
  const contexts = ['talk \ud83c', 'talk \ud83d'];
  const { channel, writer } = await mesh.pending(
    'talks',
    contexts.map((contextId) => ({ contextId, text: 'question' })),
  );
  const { call } = await application('talks');
  for (const { id, context_id } of (await call('inbox')).posts) {
    await call('post', { channel, reply_to: id, context_id, text: 'reply' });
  }
  expect((await writer.history(channel, { from: 'talks' })).items.map(({ msg }) => msg.contextId)).toEqual(contexts);
});

it('the id that ask shows with U+FFFD waits for the same job again, and cancels it', async () => {
  for (const name of ['boss', 'clerk']) await addAgent(mesh.station, { name, direct: true });
  const { call } = await application('boss');
  const question = { to: 'clerk', text: 'question', wait_seconds: 0 };
  const { id } = await call('ask', { ...question, id: HALF });
  await call('ask', { ...question, id });
  expect(await call('post', { to: 'clerk', text: 'question', id })).toMatchObject({ id: SHOWN, duplicate: true });
  expect(await call('cancel', { to: 'clerk', id })).toMatchObject({ cancelled: true });
  expect((await ws.run(['inbox', '--confirm', '--as', 'clerk', '--json'])).stdout).toBe('');
});

it('the id of a model’s own job is not confused with one that it has received, or sent to another agent', async () => {
  const [peer] = await Promise.all(
    ['peer', 'lead', 'one', 'two'].map(async (name) =>
      mesh.connect(await addAgent(mesh.station, { name, direct: true })),
    ),
  );
  const { call } = await application('lead');
  const jobs = [
    { to: 'one', id: 'job \ud83c' },
    { to: 'two', id: 'job \ud83d' },
    { to: 'one', id: 'real \ufffd' },
  ];
  for (const job of jobs) await call('post', { ...job, text: 'work' });
  await peer.post({ to: 'lead', id: 'real \ud83c', text: 'hello' });
  await call('history', { channel: 'to.lead' });
  for (const { to, id } of jobs) {
    expect(await call('cancel', { to: `local.${to}`, id: id.toWellFormed() })).toMatchObject({ cancelled: true });
  }
});

it('a new server cancels a job of its agent by the id that history shows', async () => {
  const sender = await mesh.connect(await addAgent(mesh.station, { name: 'chief', direct: true, read: ['to.>'] }));
  await addAgent(mesh.station, { name: 'aide', direct: true });
  await sender.post({ to: 'aide', id: HALF, text: 'work' });
  const { call } = await application('chief');
  const other = await mesh.connect(await addAgent(mesh.station, { name: 'rival', direct: true }));
  await other.post({ to: 'aide', id: 'build passed \ud83d', text: 'looks the same' });
  expect(await call('cancel', { to: 'aide', id: SHOWN })).toMatchObject({ cancelled: false });
  const [{ id }] = (await call('history', { channel: 'to.aide' })).posts;
  expect(await call('cancel', { to: 'aide', id })).toMatchObject({ cancelled: true });
});

it('a retry with the shown id is a duplicate, however it spells its channel', async () => {
  await mesh.add('retrier');
  const { call } = await application('retrier');
  const { id } = await call('post', { channel: 'team.retry', id: HALF, text: 'once' });
  expect(await call('post', { channel: '#team.retry', id, text: 'once' })).toMatchObject({ duplicate: true });
});

it('ids that look the same stay apart if their posts have different destinations', async () => {
  await addAgent(mesh.station, { name: 'spreader', direct: true, read: ['team.>'], post: ['team.>'] });
  for (const name of ['first', 'second']) await addAgent(mesh.station, { name, direct: true });
  const { call } = await application('spreader');
  const sent = [
    [{ channel: 'team.literal' }, 'same \ufffd'],
    [{ channel: 'team.high' }, 'same \ud83c'],
    [{ channel: 'team.low' }, 'same \udce9'],
    [{ to: 'first' }, 'job \ud83d'],
    [{ to: 'second' }, 'job \ufffd'],
    [{ channel: 'team.high' }, 'job \ud83c'],
  ];
  for (const [where, id] of sent) await call('post', { ...where, id, text: 'once' });
  for (const [where, id] of sent) {
    const retry = await call('post', { ...where, id: id.toWellFormed(), text: 'once' });
    expect(retry, JSON.stringify(where)).toMatchObject({ duplicate: true });
  }
});

it('a new server remembers the id that a wait has shown, and not that of a refused post', async () => {
  const sender = await mesh.connect(await addAgent(mesh.station, { name: 'waiter', direct: true }));
  await addAgent(mesh.station, { name: 'cook', direct: true });
  await sender.post({ to: 'cook', id: HALF, text: 'work' });
  const { call } = await application('waiter');
  await expect(call('post', { to: 'cook', id: SHOWN, text: '{', data: true })).rejects.toThrow(/JSON/);
  const { id } = await call('ask', { to: 'cook', id: HALF, wait_seconds: 0 });
  expect(await call('cancel', { to: 'cook', id })).toMatchObject({ id: SHOWN, cancelled: true });
});

it('the id of a direct reply is not confused with that of a job for another agent', async () => {
  const curious = await mesh.connect(await addAgent(mesh.station, { name: 'curious', direct: true }));
  for (const name of ['replier', 'hand']) await addAgent(mesh.station, { name, direct: true });
  await curious.post({ to: 'replier', id: 'question', text: 'well?' });
  const { call } = await application('replier');
  await call('inbox', { wait_seconds: 50 });
  const reply = await call('post', { reply_to: 'question', id: 'own \ud83d', text: 'yes' });
  const job = await call('post', { to: 'hand', id: 'own \ud83c', text: 'work' });
  expect(await call('cancel', { to: 'hand', id: job.id })).toMatchObject({ cancelled: true });
  expect(await call('post', { to: 'curious', reply_to: 'question', id: reply.id, text: 'yes' })).toMatchObject({
    duplicate: true,
  });
});

it('a retry of a direct reply that names its channel is a duplicate', async () => {
  const sender = await mesh.connect(await addAgent(mesh.station, { name: 'inquirer', direct: true }));
  await addAgent(mesh.station, { name: 'expert', direct: true });
  await sender.post({ to: 'expert', id: 'question', text: 'well?' });
  const { call } = await application('expert');
  await call('inbox', { wait_seconds: 50 });
  const reply = { channel: 'to.expert', reply_to: 'question', text: 'yes' };
  const { id } = await call('post', { ...reply, id: HALF });
  expect(await call('post', { ...reply, id })).toMatchObject({ duplicate: true });
});

it('a cancel remembers the id that it shows, even if its job is gone', async () => {
  const sender = await mesh.connect(await addAgent(mesh.station, { name: 'fickle', direct: true }));
  await addAgent(mesh.station, { name: 'patient', direct: true });
  await sender.post({ to: 'patient', id: HALF, text: 'work' });
  await sender.cancel({ to: 'patient', id: HALF });
  const { call } = await application('fickle');
  const { id } = await call('cancel', { to: 'patient', id: HALF });
  expect(await call('post', { to: 'patient', id, text: 'work' })).toMatchObject({ duplicate: true });
});

it.each([
  ['half', ['job \ud83c', 'job \ud83d'], ['job \\ud83c', 'job \\ud83d']],
  ['real', ['job \ufffd', 'job \ud83d'], ['job \\ufffd', 'job \\ud83d']],
])(
  'an id that may mean two of the model’s own posts is refused, and the listed ids work: %s',
  async (kind, ids, listed) => {
    const [from, to] = [`${kind}_sender`, `${kind}_worker`];
    for (const name of [from, to]) await addAgent(mesh.station, { name, direct: true });
    const { call } = await application(from);
    for (const id of ids) await call('post', { to, id, text: 'work' });
    const shown = { to, id: 'job \ufffd' };
    const refusal = `2 of your posts have ids that look the same: "${listed[0]}", "${listed[1]}"`;
    await expect(call('post', { ...shown, text: 'work' })).rejects.toThrow(refusal);
    await expect(call('ask', { id: shown.id, wait_seconds: 0 })).rejects.toThrow(/"to" or "channel"/);
    await expect(call('cancel', shown)).rejects.toThrow(refusal);
    for (const id of listed) {
      expect(await call('post', { to, id, text: 'work' })).toMatchObject({ duplicate: true });
      expect(await call('cancel', { to, id })).toMatchObject({ cancelled: true });
    }
    expect((await ws.run(['inbox', '--confirm', '--as', to, '--json'])).stdout).toBe('');
  },
);

it('an id with a real U+FFFD is not taken for one that looks the same on another channel', async () => {
  const { channel, writer } = await mesh.pending('elsewhere', [{ id: HALF, text: 'half' }]);
  await writer.post({ channel: 'team.real', id: SHOWN, text: 'real' });
  const { call } = await application('elsewhere');
  await call('history', { channel });
  await call('post', { channel: 'team.real', reply_to: SHOWN, text: 'yes' });
  expect((await writer.history('team.real')).items.at(-1).msg.replyTo).toBe(SHOWN);
  expect((await call('history', { channel: 'team.real', id: SHOWN })).posts).toMatchObject([{ text: 'real' }]);
});

it('an id with a real backslash is no spelling of another id, as long as no refusal has listed it', async () => {
  for (const name of ['speller', 'spelled']) await addAgent(mesh.station, { name, direct: true });
  const { call } = await application('speller');
  for (const id of ['job \ud83c', 'job \\ud83c']) await call('post', { to: 'spelled', id, text: 'work' });
  await call('cancel', { to: 'spelled', id: 'job \\ud83c' });
  const { code, stdout, stderr } = await ws.run(['inbox', '--confirm', '--as', 'spelled', '--json']);
  expect(code, stderr).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({ id: 'job \ufffd' });
});

it('repeating a cancel that has missed removes no job whose id looks the same', async () => {
  for (const name of ['guesser', 'guessed']) await addAgent(mesh.station, { name, direct: true });
  const { call } = await application('guesser');
  await call('post', { to: 'guessed', id: HALF, text: 'work' });
  const { id } = await call('cancel', { to: 'guessed', id: 'build passed \ud83d' });
  await expect(call('cancel', { to: 'guessed', id })).rejects.toThrow(/look the same/);
  expect(await call('cancel', { to: 'guessed', id: 'build passed \\ud83c' })).toMatchObject({ cancelled: true });
});
