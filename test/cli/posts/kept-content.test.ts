/** What a sender or a handler hands over arrives whole, or is refused. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { offices } from '../../support/office.ts';

const { office, cotal, mesh } = offices();

it('a text that ends in a line end reaches a command, and comes back to ask, byte for byte', async () => {
  const { from, to } = await office();
  const texts = ['one\n', 'two\r\nlines\r\n', 'empty line\n\n', 'both\r\n\r\n', 'three\n\n\n'];
  const worker = cotal(['work', '--as', to, '--reply', '--limit', `${texts.length}`, '--', 'cat']);
  for (const text of texts) {
    const file = join(mesh().root, 'patch');
    writeFileSync(file, text);
    expect((await cotal(['ask', '--to', to, '--file', file, '--as', from]).ended).stdout).toBe(text);
  }
  await worker.ended;
});

it('a text of several lines keeps its last line end, from a file or a command, and a single line loses it', async () => {
  const { from, to, boss, clerk } = await office();
  const [file, patch] = [join(mesh().root, 'fix.patch'), '-old\n+new\n'];
  for (const [content, text] of [
    [patch, patch],
    ['yes\n', 'yes'],
    ['yes\r\n', 'yes'],
    ['yes\r', 'yes'],
  ]) {
    writeFileSync(file, content);
    await cotal(['post', '--to', to, '--file', file, '--as', from]).ended;
    const shown = await cotal(['inbox', '--as', to, '--no-confirm', '--wait', '30s']).ended;
    expect(shown.stdout).toMatch(/(\+new|yes)\n$/);
    for await (const post of clerk.read({ follow: true, limit: 1 })) {
      expect(textOf(post.message)).toBe(text);
      await post.confirm();
    }
    const worker = cotal(['work', '--as', to, '--reply', '--limit', '1', '--', 'cat', file]);
    expect(textOf(await boss.ask({ to, text: 'print it' }))).toBe(text);
    await worker.ended;
  }
});

it('a question is a repeat if it differs only in a last line end', async () => {
  const { to, boss, clerk } = await office();
  const worker = clerk.work(() => 'done', { limit: 1 });
  for (const text of ['a\nb', 'a\nb\n', 'a\nb\r\n'])
    expect(textOf(await boss.ask({ to, id: 'once', text }))).toBe('done');
  await expect(boss.ask({ to, id: 'once', text: 'a\nb\n\n' })).rejects.toMatchObject({ code: 'ask.used-id' });
  await worker;
});

it('a question is parked if its handler’s reply may not be posted, unless it is for another agent', async () => {
  const { boss, to } = await office();
  const channel = 'team.mute';
  await using mute = await mesh().agent('mute', { read: [channel] });
  await mute.join(channel);
  for (const [id, from] of Object.entries({ anybody: undefined, named: 'mute', other: to })) {
    await expect(boss.ask({ channel, id, text: id }, { from, waitMs: 0 })).rejects.toMatchObject({
      code: 'ask.timeout',
    });
  }
  await boss.post({ channel, id: 'note', text: 'note' });
  const outcomes = {};
  const onOutcome = ({ id, outcome, reason }) => (outcomes[id] = `${outcome}: ${reason}`);
  await mute.work(() => 'result', { limit: 4, onOutcome });
  const parked = 'parked: its reply cannot be posted: local.mute may not post to team.mute';
  const dropped = 'confirmed: done, but not answered: local.mute may not post to team.mute';
  expect(outcomes).toEqual({ anybody: parked, named: parked, other: dropped, note: dropped });
});
