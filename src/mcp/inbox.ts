/**
 * The tool `inbox`. It confirms only the posts of an answer that was written and not cancelled; all others go back to
 * the broker. If the cancellation comes after the confirmation, the next calls repeat these posts from memory.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { RequestId } from '@modelcontextprotocol/server';
import { z } from 'zod';
import { type Agent, Plane3Error } from '../client/client.ts';
import { heldNotice, isAllHeld } from '../client/held-notice.ts';
import { keepLongPost } from './long-posts.ts';
import { fitting, mostThatFit, pageOf, type Shown, shownSchema, shownTo } from './shown.ts';
import type { WatchedStdio } from './transport.ts';

const MOST_POSTS = 20;
/** How long to wait for posts that are pending but not handed off yet. */
const HAND_OFF_MS = 2_000;
/** How long to wait for a cancellation that has crossed the answer. */
const CROSSING_MS = 100;
const ON_THE_WAY = 'Posts are pending, but still on their way.';
const HELD = 'If that reader has crashed, they come within a minute.';
/** How many pending posts are looked at, to know how many fit into an answer. */
const LOOKED_AT = 3 * MOST_POSTS;

export const inboxTool = {
  description:
    'Read your new posts, oldest first. They count as read and do not come again. If more is true, call it again.',
  inputSchema: z.strictObject({
    limit: z.int().min(1).max(MOST_POSTS).default(MOST_POSTS),
    wait_seconds: z.number().min(0).max(50).default(0).describe('If there is no post, wait this long for one'),
  }),
  outputSchema: z.object({
    you: z.string(),
    posts: z.array(shownSchema),
    more: z.boolean().nullable().describe('null: unknown'),
    note: z.string().optional(),
  }),
  annotations: { destructiveHint: false },
};
type Answer = z.infer<typeof inboxTool.outputSchema>;

/** Connects as the agent, runs `work`, and disconnects. */
export type WithAgent = <T>(work: (agent: Agent) => Promise<T>) => Promise<T>;

interface ToolCall {
  readonly id: RequestId;
  readonly signal: AbortSignal;
}

/** Null if it is unknown. */
export const pendingOf = (agent: Agent): Promise<number | null> =>
  agent.pendingCount().then(
    ({ pending }) => pending,
    () => null,
  );

export class McpInbox {
  readonly #withAgent: WithAgent;
  readonly #transport: WatchedStdio;
  /** Calls take turns, which keeps the posts in order. These resolve when a call has confirmed or returned its posts. */
  lastCall: Promise<unknown> = Promise.resolve();
  lastAnswered: Promise<unknown> = Promise.resolve();
  readonly #unseen: Shown[] = [];

  constructor(withAgent: WithAgent, transport: WatchedStdio) {
    this.#withAgent = withAgent;
    this.#transport = transport;
  }

  /** Resolves with the answer. The connection stays until it is known what became of that. */
  read({ limit, wait_seconds }: z.infer<typeof inboxTool.inputSchema>, call: ToolCall): Promise<Answer> {
    const until = performance.now() + wait_seconds * 1_000;
    return new Promise((resolve, reject) => {
      const send = (answer: Answer): Promise<boolean> => {
        this.lastAnswered = running;
        resolve(answer);
        return this.#isDelivered(answer.posts, call);
      };
      const work = async (agent: Agent): Promise<void> => {
        const posts = this.#unseen.splice(0, fitting(this.#unseen.slice(0, limit)).length);
        if (posts.length === 0) return deliver(agent, { limit, until, signal: call.signal }, send);
        if (!(await send({ you: agent.principal, posts, more: true }))) this.#unseen.unshift(...posts);
      };
      const running: Promise<void> = this.lastCall.then(() => this.#withAgent(work)).catch(reject);
      this.lastCall = running;
    });
  }

  async #isDelivered(posts: readonly Shown[], { id, signal }: ToolCall): Promise<boolean> {
    if (signal.aborted || posts.length === 0) return false;
    let [isCancelled, isDelivered] = [false, false];
    const cancelled = (): void => {
      isCancelled = true;
      if (isDelivered) this.#unseen.push(...posts);
    };
    const isWritten = await new Promise<boolean>((written) => {
      signal.addEventListener('abort', () => written(false));
      this.#transport.watch(id, { written, cancelled });
    });
    if (isWritten) await pause(CROSSING_MS);
    isDelivered = isWritten && !isCancelled;
    return isDelivered;
  }
}

/** How many posts to pull, so that none has to go back. Undefined if the daemon does not show them. */
async function fittingCount(agent: Agent): Promise<number | undefined> {
  const page = await agent.peek({ limit: LOOKED_AT }).catch(() => undefined);
  if (page === undefined) return undefined;
  const posts = (delivered: boolean): Shown[] =>
    page.items.filter((item) => item.delivered === delivered).map(({ msg, seq }) => pageOf(shownTo(agent, msg, seq)));
  return Math.max(1, mostThatFit({ someOf: posts(true), next: posts(false) }));
}

async function deliver(
  agent: Agent,
  { limit, until, signal }: { limit: number; until: number; signal: AbortSignal },
  send: (answer: Answer) => Promise<boolean>,
): Promise<void> {
  if (agent.open) throw new Plane3Error('mesh.open', { space: agent.space });
  const [known, delivered = 0, count] = await Promise.all([
    pendingOf(agent),
    agent.deliveredCount(),
    fittingCount(agent),
  ]);
  const isComing = known !== null && known > 0 && !isAllHeld({ pending: known, held: delivered });
  const waitMs = Math.max(isComing ? HAND_OFF_MS : 0, until - performance.now());
  // Without a look it takes all: posts that went back keep their order only if the next call takes them all.
  const wanted = count === undefined ? MOST_POSTS : Math.min(count, limit);
  const batch = await agent.take({ limit: wanted, waitMs, signal });
  try {
    const whole = batch.posts.slice(0, limit).map(({ message, seq }) => shownTo(agent, message, seq));
    const posts = fitting(whole.map((post) => pageOf(post)));
    for (const [at, post] of whole.entries()) if (posts[at]?.truncated) keepLongPost(agent.member, post);
    // "No posts" must be known, so then a silent daemon is an error.
    const pending = posts.length === 0 ? (await agent.pendingCount()).pending : await pendingOf(agent);
    const rest =
      batch.posts.length > posts.length
        ? { more: true }
        : await restOf(agent, { pending, taken: posts.length, wanted });
    if (await send({ you: agent.principal, posts, ...rest })) {
      await Promise.all(batch.posts.slice(0, posts.length).map((post) => post.confirm()));
    }
  } finally {
    await batch.giveBack();
  }
}

/** What is pending besides the posts that were taken. If it took fewer than it wanted, no returned post was waiting. */
async function restOf(
  agent: Agent,
  { pending, taken, wanted }: { pending: number | null; taken: number; wanted: number },
): Promise<Pick<Answer, 'more' | 'note'>> {
  if (pending === null) return { more: null };
  if (pending <= taken || taken === wanted) return { more: pending > taken };
  const counts = { pending: pending - taken, held: ((await agent.deliveredCount()) ?? 0) - taken };
  if (isAllHeld(counts)) return { more: false, note: `${heldNotice(counts)}. ${HELD}` };
  return { more: true, ...(taken === 0 && { note: ON_THE_WAY }) };
}
