/** plane3, and what one would build instead: one stream with a durable consumer for each member. Both are strict. */
import { AckPolicy, jetstream, jetstreamManager } from '@nats-io/jetstream';
import { type Agent, connectAgent } from 'plane3/client';
import { credsText } from '../../src/services/credential.ts';
import { type Mesh, startMesh } from '../../test/support/mesh.ts';
import { startDaemon } from '../child.ts';
import { storeAll } from '../space.ts';

export interface System {
  readonly mesh: Mesh;
  readonly pids: Readonly<Record<string, number>>;
  post(text: string): Promise<unknown>;
  close(): Promise<void>;
}

/** Members call `got` for each durable copy, and then await its confirmation. */
export type Open = (members: number, got: (member: number, text: string) => void) => Promise<System>;

const CHANNEL = 'work';

export const plane3: Open = async (members, got) => {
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
        got(member, String(post.message.parts[0]?.text));
        await post.confirm();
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

/** Confirmations per second on a bare work queue that is already filled. DLV is one, so plane3 cannot be faster. */
export async function workQueueRate(members: number, each: number): Promise<number> {
  const mesh = await startMesh({ durability: 'strict', open: true });
  try {
    const connection = await mesh.connect('manager');
    const manager = await jetstreamManager(connection);
    await manager.streams.add({ name: 'QUEUE', subjects: ['q.*'], retention: 'workqueue', allow_atomic: true });
    const consumers = [];
    for (let n = 0; n < members; n++) {
      await manager.consumers.add('QUEUE', {
        durable_name: `m${n}`,
        ack_policy: AckPolicy.Explicit,
        filter_subject: `q.${n}`,
        ack_wait: 300e9,
      });
      consumers.push(await jetstream(await mesh.connect('manager')).consumers.get('QUEUE', `m${n}`));
    }
    const length = members * each;
    await storeAll(
      connection,
      Array.from({ length }, (_, n) => ({ subject: `q.${n % members}`, data: new Uint8Array(200) })),
    );
    const began = performance.now();
    const readers = consumers.map(async (consumer) => {
      for await (const message of await consumer.fetch({ max_messages: each, expires: 300_000 }))
        await message.ackAck({ timeout: 60_000 });
    });
    await Promise.all(readers);
    return Math.round((length * 1_000) / (performance.now() - began));
  } finally {
    await mesh.dispose();
  }
}

export const plain: Open = async (members, got) => {
  const mesh = await startMesh({ durability: 'strict', open: true });
  const manager = await jetstreamManager(await mesh.connect('manager'));
  await manager.streams.add({ name: 'POSTS', subjects: [CHANNEL] });
  for (let member = 0; member < members; member++) {
    await manager.consumers.add('POSTS', { durable_name: `m${member}`, ack_policy: AckPolicy.Explicit });
    const consumer = await jetstream(await mesh.connect('manager')).consumers.get('POSTS', `m${member}`);
    const messages = await consumer.consume();
    void (async () => {
      for await (const message of messages) {
        got(member, message.json<{ text: string }>().text);
        await message.ackAck({ timeout: 60_000 });
      }
    })();
  }
  const sender = manager.jetstream();
  return {
    mesh,
    pids: { broker: mesh.pid(), clients: process.pid },
    post: (text) => sender.publish(CHANNEL, JSON.stringify({ text })),
    close: mesh.dispose,
  };
};
