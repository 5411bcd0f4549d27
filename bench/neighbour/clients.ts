/** The clients of a team, on plane3 and on plain JetStream: 13 members, a busy sender, and a pair that asks and answers. */
import { type JsMsg, jetstream } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { connectAgent } from 'plane3/client';

export const CHANNEL = 'work';
export const MEMBERS = Array.from({ length: 13 }, (_, i) => `m${i}`);
export const PLAIN_STREAM = 'POSTS';
const TEXT = 'x'.repeat(200);

/** All that a process needs to connect. `creds`: by the agent's name. */
export interface Address {
  readonly system: 'plane3' | 'plain';
  readonly url: string;
  readonly creds: Readonly<Record<string, string>>;
}

/** `ends` gets what closes each connection. */
interface Clients {
  /** Calls `got` for each post, and awaits its confirmation. */
  member(name: string, got: () => void): Promise<unknown>;
  /** Returns a function that posts once. */
  sender(): Promise<() => Promise<unknown>>;
  /** Returns a function that asks once, and waits for the answer. */
  pair(): Promise<() => Promise<unknown>>;
}
type Ends = (() => Promise<unknown>)[];

function plane3({ url, creds }: Address, ends: Ends): Clients {
  const as = async (name: string) => {
    const agent = await connectAgent({ url, creds: creds[name], timeoutMs: 60_000 });
    ends.push(() => agent.close());
    return agent;
  };
  const follow = async (agent, handle) => {
    for await (const post of agent.read({ follow: true })) await handle(post);
  };
  return {
    async member(name, got) {
      void follow(await as(name), (post) => {
        got();
        return post.confirm();
      });
    },
    async sender() {
      const sender = await as('sender');
      return () => sender.post({ channel: CHANNEL, text: TEXT });
    },
    async pair() {
      const [alice, bob] = [await as('alice'), await as('bob')];
      void follow(bob, (post) => {
        post.hold();
        void bob.reply(post.message, { text: TEXT }).then(post.confirm);
      });
      return () => alice.ask({ to: 'bob', text: TEXT });
    },
  };
}

/** One stream, and a durable consumer for each agent. */
function plain({ url }: Address, ends: Ends): Clients {
  const open = async () => {
    const connection = await connect({ servers: url });
    ends.push(() => connection.close());
    return jetstream(connection, { timeout: 60_000 });
  };
  const follow = async (name: string, handle: (message: JsMsg, js: ReturnType<typeof jetstream>) => unknown) => {
    const js = await open();
    const messages = await (await js.consumers.get(PLAIN_STREAM, name)).consume();
    void (async () => {
      for await (const message of messages) {
        await handle(message, js);
        await message.ackAck({ timeout: 60_000 });
      }
      // The last confirmation may meet a closed connection.
    })().catch(() => {});
    return js;
  };
  return {
    member: follow,
    async sender() {
      const js = await open();
      return () => js.publish(CHANNEL, TEXT);
    },
    async pair() {
      const waiting: (() => void)[] = [];
      await follow('bob', ({ data }, js) => js.publish('alice', data));
      const js = await follow('alice', (answer) => waiting[Number.parseInt(answer.string(), 10)]?.());
      return () =>
        new Promise<void>((answered, fail) => js.publish('bob', `${waiting.push(answered) - 1} ${TEXT}`).catch(fail));
    },
  };
}

export const clientsOf = (address: Address, ends: Ends = []): Clients =>
  ({ plane3, plain })[address.system](address, ends);
