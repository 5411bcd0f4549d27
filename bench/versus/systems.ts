/** The systems that are compared. All are strict. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { AckPolicy, jetstream, jetstreamManager } from '@nats-io/jetstream';
import { type Agent, connectAgent } from 'plane3/client';
import { credsText } from '../../src/services/credential.ts';
import { type Mesh, startMesh } from '../../test/support/mesh.ts';
import { startDaemon } from '../child.ts';

export interface System {
  readonly mesh: Mesh;
  readonly pids: Readonly<Record<string, number>>;
  post(text: string): Promise<unknown>;
  close(): Promise<void>;
}

/** Members call `got` for each durable copy, await its confirmation, and then call `confirmed`. */
type Got = (member: number, text: string) => void;
export type Open = (members: number, got: Got, confirmed?: Got) => Promise<System>;

const CHANNEL = 'work';

export const plane3: Open = async (members, got, confirmed) => {
  const mesh = await startMesh({ durability: 'strict' });
  const daemon = await startDaemon(mesh);
  const add = async (name: string): Promise<() => Promise<Agent>> => {
    const { credential } = await mesh.addAgent({ name, read: ['>'], post: ['>'] });
    return () => connectAgent({ url: mesh.url, creds: credsText(credential) });
  };
  const sender = await (await add('sender'))();
  const agents = [sender];
  for (let member = 0; member < members; member++) {
    const connect = await add(`m${member}`);
    // The reader has no live subscription, like a plain consumer.
    const joining = await connect();
    await joining.join(CHANNEL);
    await joining.close();
    const agent = await connect();
    agents.push(agent);
    void (async () => {
      for await (const post of agent.read({ follow: true })) {
        const text = String(post.message.parts[0]?.text);
        got(member, text);
        await post.confirm();
        confirmed?.(member, text);
      }
    })();
  }
  return {
    mesh,
    pids: { broker: mesh.pid(), clients: process.pid, daemon: daemon.process.pid ?? 0 },
    post: (text) => sender.post({ channel: CHANNEL, text }),
    close: async () => {
      await Promise.all(agents.map((agent) => agent.close()));
      await daemon.stop();
      await mesh.dispose();
    },
  };
};

/** Gives each member a connection and a durable consumer of this stream, and returns the sender's `post`. */
async function bare(
  mesh: Mesh,
  of: { members: number; got: Got; confirmed: Got | undefined; stream: string; filter?(member: number): string },
): Promise<System['post']> {
  const manager = await jetstreamManager(await mesh.connect('manager'));
  for (let member = 0; member < of.members; member++) {
    const durable_name = `m${member}`;
    const filter = of.filter === undefined ? {} : { filter_subject: of.filter(member) };
    await manager.consumers.add(of.stream, { durable_name, ...filter, ack_policy: AckPolicy.Explicit });
    const consumer = await jetstream(await mesh.connect('manager')).consumers.get(of.stream, durable_name);
    const messages = await consumer.consume();
    void (async () => {
      for await (const message of messages) {
        const { text } = message.json<{ text: string }>();
        of.got(member, text);
        await message.ackAck({ timeout: 60_000 });
        of.confirmed?.(member, text);
      }
    })();
  }
  const sender = manager.jetstream();
  return (text) => sender.publish(CHANNEL, JSON.stringify({ text }));
}

async function withPosts() {
  const mesh = await startMesh({ durability: 'strict', open: true });
  const manager = await jetstreamManager(await mesh.connect('manager'));
  await manager.streams.add({ name: 'POSTS', subjects: [CHANNEL] });
  return { mesh, manager };
}

/** What one would build instead: one stream with a durable consumer for each member. */
export const plain: Open = async (members, got, confirmed) => {
  const { mesh } = await withPosts();
  const post = await bare(mesh, { members, got, confirmed, stream: 'POSTS' });
  return { mesh, pids: { broker: mesh.pid(), clients: process.pid }, post, close: mesh.dispose };
};

/** The writes of plane3's design and nothing else: no accounts, marks, removal of entries, or recovery. */
export const model: Open = async (members, got, confirmed) => {
  const { mesh, manager } = await withPosts();
  await manager.streams.add({ name: 'ROWS', subjects: ['row'] });
  await manager.streams.add({ name: 'ENTRIES', subjects: ['entry.*'], allow_atomic: true });
  await manager.streams.add({ name: 'COPIES', subjects: ['copy.*'], allow_atomic: true, retention: 'workqueue' });
  await manager.consumers.add('POSTS', { durable_name: 'writer', ack_policy: AckPolicy.Explicit });
  const daemon = fork(new URL('model-child.ts', import.meta.url), [mesh.url, String(members)]);
  const ended = once(daemon, 'exit');
  await Promise.race([once(daemon, 'message'), ended]);
  return {
    mesh,
    pids: { broker: mesh.pid(), clients: process.pid, daemon: daemon.pid ?? 0 },
    post: await bare(mesh, { members, got, confirmed, stream: 'COPIES', filter: (member) => `copy.${member}` }),
    close: async () => {
      daemon.kill();
      await ended;
      await mesh.dispose();
    },
  };
};
