/** A mesh whose store a test fills quickly, with a daemon in this process. */
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { nuid } from '@nats-io/nats-core';
import { connectAgent } from '../../../src/client/client.ts';
import { chatSubject, FANOUT_CONSUMER, streams } from '../../../src/domain/wire/subjects.ts';
import { credsText } from '../../../src/services/credential.ts';
import { connectAsAccount } from '../agents.ts';
import { Agent } from '../delivery/agent.ts';
import { startInProcess } from '../delivery/daemon.ts';
import { startMesh } from '../mesh.ts';
import { until } from '../until.ts';

/** A survey reads the counts of all members, whatever is asked. */
const NO_SURVEY = { COTAL_DELIVERY_SURVEY_MS: '3600000' };

export const times = <T>(length: number, make: (n: number) => T): T[] => Array.from({ length }, (_, n) => make(n));
export const all = <T>(length: number, make: (n: number) => Promise<T>) => Promise.all(times(length, make));

export async function startStage(env = {}) {
  const mesh = await startMesh();
  const { space } = mesh;
  const { chat } = streams(space);
  const account = await connectAsAccount(mesh);
  const [store, manager] = [
    jetstream(account, { timeout: 60_000 }),
    await jetstreamManager(account, { timeout: 60_000 }),
  ];
  const clients = [];
  let daemon = await startInProcess(mesh, { ...NO_SURVEY, ...env });
  return {
    mesh,
    store,
    /** An agent that takes direct posts, and speaks the wire by hand. */
    agent: (name: string) => Agent.add(mesh, name, { read: ['team.>'], post: ['team.>'], direct: true }),

    async client({ credential }: Agent) {
      const journal = { tell: () => {} };
      const client = await connectAgent({ url: mesh.url, creds: credsText(credential), timeoutMs: 60_000, journal });
      clients.push(client);
      return client;
    },

    /** Stores a post of any principal, and returns its sequence. */
    async post(from: string, channel: string, { id = nuid.next(), text = 'text', ...more } = {}): Promise<number> {
      const post = {
        id,
        ts: 1,
        space,
        from: { id: from, name: from },
        channel,
        parts: [{ kind: 'text', text }],
        ...more,
      };
      return (await store.publish(chatSubject(space, from, channel), JSON.stringify(post))).seq;
    },

    async fannedOut(): Promise<void> {
      const isDone = async () => {
        const { num_pending, num_ack_pending } = await manager.consumers.info(chat, FANOUT_CONSUMER);
        return num_pending + num_ack_pending === 0;
      };
      await until(isDone, daemon.state, 180_000);
    },

    /** As where a manager runs, the broker refuses a sender that has so many posts on a channel. */
    guardHistory: (max_msgs_per_subject: number, more = {}) =>
      manager.streams.update(chat, { discard: 'new', discard_new_per_subject: true, max_msgs_per_subject, ...more }),

    /** @param url Where the new daemon reaches the broker. */
    async restart(url = mesh.url): Promise<void> {
      await daemon.stop();
      daemon = await startInProcess({ ...mesh, url }, { ...NO_SURVEY, ...env });
    },

    async dispose(): Promise<void> {
      await Promise.all(clients.map((client) => client.close()));
      await daemon.stop();
      await mesh.dispose();
    },
  };
}
