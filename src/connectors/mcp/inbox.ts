/** The tool `inbox`. Each call is an actor of the machine `inbox-call`. */
import type { RequestId } from '@modelcontextprotocol/server';
import { createActor, waitFor } from 'xstate';
import { z } from 'zod';
import { type Agent, type Message, Plane3Error, type Surfaced } from '../../client/client.ts';
import { isAddressed } from '../../domain/client/addressed.ts';
import { markOf } from '../../domain/client/direct.ts';
import { hopsOf } from '../../domain/client/reply.ts';
import type { EndedJob } from '../../domain/listen/exchange.ts';
import { inboxCallMachine } from '../../machines/mcp/inbox-call.machine.ts';
import { ask } from '../../services/bind-effects.ts';
import { printOf } from '../../services/post-print.ts';
import { type Connection, connect, type WithAgent } from '../connection.ts';
import { takeAddressed } from './addressed-answer.ts';
import { ConfirmExplicit } from './confirm-explicit.ts';
import { ConfirmShown } from './confirm-shown.ts';
import { type Answer, answerSchema, checkKept, MAX_POSTS, takeAnswer } from './inbox-answer.ts';
import { namingAgain, namingJobs, namingQuota } from './inbox-notes.ts';
import { type Item, type ItemOf, type Keeper, receiptOf } from './keeper.ts';
import type { LongPosts } from './long-posts.ts';
import { integer, parameters, WRITES, within } from './parameters.ts';
import type { Session } from './session.ts';
import { pageOf, type Shown, shownTo } from './shown.ts';
import { ShownPosts } from './shown-posts.ts';
import type { WatchedStdio } from './transport.ts';

const reading = {
  limit: within(integer, 1, MAX_POSTS, MAX_POSTS, 'How many posts at most'),
  wait_seconds: within(z.number(), 0, 50, 0, 'If there is no post, wait this long for one'),
  addressed: z
    .boolean()
    .optional()
    .describe('Only what is for you: direct posts, @you, @all and replies; the others stay pending'),
};

const READING_ON =
  'If more is true, call it again. Behind a long backlog, begin with addressed. In the result, addressed counts the posts for you that you have not seen yet.';

export const inboxTool = {
  description: `Read your new posts, oldest first. They count as read and do not come again. ${READING_ON}`,
  inputSchema: parameters(reading),
  outputSchema: answerSchema,
  annotations: WRITES,
};

export const explicitInboxTool = {
  ...inboxTool,
  description: `Read your new posts, oldest first. ${READING_ON} When you are done with a post, reply to it or call confirm; otherwise it comes again in your next session.`,
  inputSchema: parameters({
    ...reading,
    again: z.boolean().optional().describe('Also show the posts that you were shown and have not confirmed'),
  }),
};

/** The answer in a worker's run. Fetching the worker's next jobs would use up their deliveries. */
export const inboxOfRun = async ({ principal }: Agent): Promise<Answer> => ({
  you: principal,
  posts: [],
  more: false,
  note: 'Nothing was fetched: you run as a worker, which gets your posts and starts a run for each. Go on with your present job.',
});

interface ToolCall {
  readonly id: RequestId;
  readonly signal: AbortSignal;
}

export interface McpInboxOptions {
  readonly withAgent: WithAgent;
  readonly transport: WatchedStdio;
  readonly longPosts: LongPosts;
  readonly isExplicit: boolean;
  readonly session?: Session | undefined;
}

export class McpInbox {
  /** Undefined if showing confirms. */
  readonly explicit: ConfirmExplicit | undefined;
  readonly shown: ShownPosts = new ShownPosts(() => this.#keeper.shown);
  /** Resolves when the last call that has answered has settled its posts. */
  lastAnswered: Promise<unknown> = Promise.resolve();
  #lastCall: Promise<unknown> = Promise.resolve();
  readonly #setting: McpInboxOptions;
  readonly #keeper: Keeper;

  constructor(setting: McpInboxOptions) {
    this.#setting = setting;
    const itemOf: ItemOf = (agent, post) => this.#itemOf(agent, post);
    this.explicit = setting.isExplicit ? new ConfirmExplicit(setting.withAgent, itemOf) : undefined;
    this.#keeper = this.explicit ?? new ConfirmShown(itemOf);
    if (setting.session !== undefined) this.explicit?.watchChildren();
  }

  /** Resolves with the answer. The connection stays until it is known what became of that. */
  read(input: z.infer<typeof explicitInboxTool.inputSchema>, { id, signal }: ToolCall): Promise<Answer> {
    const [keeper, earlier] = [this.#keeper, this.#lastCall];
    const until = performance.now() + input.wait_seconds * 1_000;
    return new Promise((resolve, reject) => {
      let connection: Connection | undefined;
      let taken: { items: Item[]; answer: Answer } | undefined;
      let failure: unknown;
      const take = async (): Promise<readonly Item[]> => {
        connection = await connect(this.#setting.withAgent);
        const { agent } = connection;
        if (agent.open) throw new Plane3Error('mesh.open', { space: agent.space });
        const { ended = [] } = (await this.#setting.session?.exchange({})) ?? {};
        const unconfirmed = (): Item[] => {
          const shelved = new Set(this.explicit?.record.shelved);
          return keeper.shown.filter((item) => (item.isAddressed || !input.addressed) && !shelved.has(item));
        };
        if (input.again === true) keeper.repeat(unconfirmed());
        const checked = await checkKept(agent, keeper);
        const pageOf = (message: Message, seq: number): Shown => this.#pageOf(agent, message, seq);
        const answerOf = input.addressed === true ? takeAddressed : takeAnswer;
        const hasEnds = [ended, ...Object.values(this.#unnamed)].flat().length > 0;
        const asked = { limit: input.limit, until: hasEnds ? 0 : until, signal, checked, pageOf };
        const { items, answer } = await answerOf(agent, keeper, asked);
        const coming = new Set([...items, ...keeper.due].map(({ receipt }) => receipt));
        const hidden = unconfirmed().filter(({ receipt }) => !coming.has(receipt));
        if (answer.unconfirmed) answer.unconfirmed -= this.explicit?.record.shelved.length ?? 0;
        const { noted, markNamed } = this.#namingEnds(namingAgain(answer, hidden.length), ended);
        taken = { items, answer: input.addressed === true ? await namingQuota(noted, agent) : noted };
        if (!signal.aborted) await markNamed();
        return items;
      };
      const machine = inboxCallMachine.provide({
        actors: {
          awaitTurn: ask(() => earlier.then(() => ({ type: 'turn.came' }))),
          takePosts: ask(() =>
            take().then(
              (items) => ({ type: items.length > 0 ? 'posts.taken' : 'posts.none' }),
              (error: unknown) => {
                failure = error;
                throw error;
              },
            ),
          ),
          settlePosts: ask(async ({ outcome }) => {
            await keeper.settle(taken?.items ?? [], outcome).finally(() => connection?.close());
            connection = undefined;
            return { type: 'posts.settled' };
          }),
        },
        actions: {
          answer: ({ self }) => {
            if (taken === undefined) return reject(failure);
            this.lastAnswered = settled;
            this.shown.noteTaken(taken.items);
            if (taken.items.length > 0)
              this.#setting.transport.watch(id, (type) => isActive(self) && self.send({ type }));
            resolve(taken.answer);
          },
          repeat: () => keeper.repeat(taken?.items ?? []),
        },
      });
      const actor = createActor(machine, { input: { explicit: keeper.isExplicit } }).start();
      const abort = (): void => void (isActive(actor) && actor.send({ type: 'call.aborted' }));
      const settled = waitFor(actor, (state) => state.hasTag('settled')).then(() => reject(signal.reason), reject);
      this.#lastCall = Promise.all([earlier, settled]);
      if (signal.aborted) abort();
      else signal.addEventListener('abort', abort);
    });
  }

  /** The fetched jobs whose end a session has yet to learn. */
  get #unnamed(): Record<'cancelled' | 'withdrawn', Item[]> {
    const { cancelled = [], withdrawn = [] } = (this.#setting.session && this.explicit?.record) ?? {};
    return { cancelled, withdrawn };
  }

  /** Adds as many of the ended jobs to the answer as fit. `markNamed` keeps those out of later answers. */
  #namingEnds(answer: Answer, ended: EndedJob[]): { noted: Answer; markNamed(): Promise<void> } {
    let noted = answer;
    const named: Item[] = [];
    for (const field of ['cancelled', 'withdrawn'] as const) {
      const items = this.#unnamed[field];
      const jobs = items.map(({ page: { id, from } }) => ({ id, from }));
      noted = namingJobs(noted, field, jobs);
      named.push(...items.slice(0, noted[field]?.length ?? 0));
    }
    noted = namingJobs(noted, 'ended', ended);
    const markNamed = async (): Promise<void> => {
      this.explicit?.record.markEndsReported(named);
      if (noted.ended !== undefined) await this.#setting.session?.exchange({ forget: noted.ended });
    };
    return { noted, markNamed };
  }

  /** Waits for the calls, which the end of the transport has aborted. Posts that are still held go back. */
  async close(): Promise<void> {
    await this.#lastCall;
    await this.#keeper.close();
    await this.explicit?.reports.report();
  }

  /** Returns the post's first page, with room left for the field `repeated`. */
  #pageOf(agent: Agent, message: Message, seq: number | null): Shown {
    const receipt = this.explicit && { receipt: receiptOf(message, seq) };
    const shown = shownTo(agent, message, seq);
    const waits = this.#setting.session && shown.direct && markOf(message)?.asks && { sender_waits: true };
    const { repeated: _, ...page } = pageOf({ ...shown, ...waits, ...receipt, repeated: true });
    return page;
  }

  #itemOf(agent: Agent, { message, seq }: Pick<Surfaced, 'message' | 'seq'>): Item {
    const page = this.#pageOf(agent, message, seq);
    if (page.truncated) this.#setting.longPosts.keep(agent.member, shownTo(agent, message, seq));
    const { id, ts, space, from, channel, contextId } = message;
    const head = { id, ts, space, from, channel, contextId, parts: [], hops: hopsOf(message), direct: markOf(message) };
    const { member, epoch } = agent;
    const names = { receipt: receiptOf(message, seq), print: printOf(message) };
    return { ...names, member, epoch, isAddressed: isAddressed(message, member.actor), page, head };
  }
}

const isActive = (actor: { getSnapshot(): { status: string } }): boolean => actor.getSnapshot().status === 'active';
