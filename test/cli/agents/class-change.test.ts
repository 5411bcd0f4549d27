/** The class that a channel has at the time of a post decides who gets it, however late the post is copied. */
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it } from 'vitest';
import { type Agent, textOf } from '../../../src/client/client.ts';
import { spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { joinDurably } from '../../support/agents.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

reuseProcess();

const mesh = new RunningMesh();

async function cotal(words: string): Promise<void> {
  const ran = await mesh.ws.run(words.split(' '));
  expect(ran.code, ran.stderr).toBe(0);
}

async function rebuild(stream: string): Promise<void> {
  const keys = await spaceKeys({ root: mesh.ws.root, space: 'main', create: false });
  const connection = await connectAsAnybody({ url: mesh.url, keys });
  await (await jetstreamManager(connection)).streams.delete(stream);
  await connection.close();
  await cotal('up --detach');
}

async function readToEnd(agent: Agent): Promise<string[]> {
  const texts: string[] = [];
  for await (const post of agent.read({ follow: true })) {
    await post.confirm();
    if (textOf(post.message) === 'end') break;
    texts.push(textOf(post.message));
  }
  return texts;
}

it('switching a channel between live and durable while the daemon is down applies only to posts made after the switch', async () => {
  const issued = await mesh.add('bob');
  const joining = await mesh.connect(issued);
  for (const channel of ['team.own', 'team.default']) await joinDurably(joining, channel);
  await joining.close();
  const alice = await mesh.connect(await mesh.add('alice'));
  const post = (channel: string, text: string, ...mentions: string[]) => alice.post({ channel, text, mentions });
  await cotal('down delivery');
  await post('team.own', 'own, durable');
  await post('team.default', 'default, durable');
  await cotal('channel set =defaults --class live');
  await post('team.default', 'default, live');
  await post('team.own', 'own, live by default');
  await post('team.other', 'mention, live', 'bob');
  await cotal('channel set team.own --class durable');
  await cotal('channel set team.other --class durable');
  await post('team.other', 'mention, durable', 'bob');
  await post('team.own', 'end');
  await cotal('up --detach');
  const bob = await mesh.connect(issued);
  expect(await readToEnd(bob)).toEqual(['own, durable', 'default, durable', 'mention, live']);

  // The new CHAT assigns the sequences again at which team.own was live.
  await rebuild('CHAT_main');
  const texts = ['1', '2', '3', '4', '5'];
  for (const text of [...texts, 'end']) await post('team.own', text);
  expect((await readToEnd(bob)).filter((text) => texts.includes(text))).toEqual(texts);
});
