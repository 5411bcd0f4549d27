import { expect, it } from 'vitest';
import { answeredPosts } from '../../../src/client/history-ids.ts';

const item = (seq, name, fields) => ({ seq, msg: { channel: 'team.a', from: { id: `local.${name}` }, ...fields } });
const post = item(7, 'eve', { id: 'job' });

it.each([
  ['nobody', {}, 7, undefined],
  ['eve', { mentions: ['eve'] }, 7, 7],
  ['eve as the author, and for carl', { addressees: { author: 'eve' }, mentions: ['carl'] }, 7, 7],
  ['eve and ann', { mentions: ['ann', 'eve'] }, 7, undefined],
  ['ann, whose post is gone', { mentions: ['ann'] }, undefined, undefined],
])('a reply for %s gets the number of eve’s post only if no other can be meant', async (_, names, ifAllRead, ifNot) => {
  const page = [post, item(8, 'bob', { id: 'r', replyTo: 'job', ...names })];
  const numberIf = async (more) => (await answeredPosts(async () => ({ items: [post], more }), '>', page)).get(8);
  expect([await numberIf(false), await numberIf(true)]).toEqual([ifAllRead, ifNot]);
});

it.each([
  ['an answer', {}, 7],
  ['an addendum', { addendum: true }, undefined],
])('only an answer gets the number of its recipient’s question with that id: %s', async (_, mark, number) => {
  const question = item(7, 'eve', { id: 'job', channel: 'to.bob', direct: { uid: 'e' } });
  const direct = { uid: 'b', reply: true, ...mark };
  const page = [question, item(8, 'bob', { id: 'r', channel: 'to.eve', replyTo: 'job', mentions: ['eve'], direct })];
  expect((await answeredPosts(async () => ({ items: [question], more: false }), '>', page)).get(8)).toBe(number);
});
