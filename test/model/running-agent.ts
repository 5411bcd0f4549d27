/** An agent as docs/agents.md tells people to write one. It reports to its model whatever surfaces. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Agent, Surfaced } from '../../src/client/client.ts';
import type { AgentModel, Name } from './model.ts';
import { client } from './product.ts';

/** Ends the text of a post that the slow handler works long on, and that the throwing one fails at once. */
export const HARD = '!';
/** Ends the text of a post that every agent parks at first sight. */
export const HOPELESS = '?';
/** A live channel that every agent may read. The copy of a mention there proves that the daemon has routed all earlier ones. */
export const SYNC = 'sync';

const handlers: Record<Name, (isHard: boolean, isFirst: boolean) => Promise<void>> = {
  quick: async () => {},
  slow: async (isHard) => (isHard ? pause(1_500) : undefined),
  throwing: async (isHard, isFirst) => {
    if (isHard && isFirst) throw new Error('the handler failed');
  },
};

export class RunningAgent {
  /** The texts that have surfaced, in order. */
  readonly seen: string[] = [];
  readonly agent: Agent;
  readonly #loop: Promise<void>;
  #mayEnd = false;

  constructor(agent: Agent, name: Name, model: AgentModel, fail: (fault: string) => void) {
    this.agent = agent;
    const handle = async (post: Surfaced): Promise<void> => {
      const text = client.textOf(post.message).trimEnd();
      const isFirst = !this.seen.includes(text);
      this.seen.push(text);
      const fault = post.channel === SYNC ? undefined : model.surface(text, post);
      if (fault !== undefined) fail(`${name} got ${fault} (${post.source})`);
      const claim = model.claims.get(text);
      if (text.endsWith(HOPELESS) && post.durable && claim !== undefined && !claim.wasParked) {
        claim.wasParked = true;
        const isParked = await post.park('hopeless').catch(() => undefined);
        if (isParked) return model.change(['owed'], 'parked', (each) => each === claim);
        // It may be parked all the same.
        claim.isExact = false;
      }
      try {
        await handlers[name](text.endsWith(HARD), isFirst);
      } catch {
        return post.retryLater({ delayMs: 200 });
      }
      model.change(['owed', 'allowed'], 'confirmed', (_, each) => each === text);
      await post.confirm();
    };
    this.#loop = (async () => {
      for await (const post of agent.read({ follow: true })) await handle(post);
      throw new Error('it ended');
    })().catch((error: unknown) => (this.#mayEnd ? undefined : fail(`the loop of ${name} failed: ${error}`)));
  }

  /** From now on its loop may end, also with an error. */
  mayEnd(): void {
    this.#mayEnd = true;
  }

  async close(): Promise<void> {
    this.mayEnd();
    await this.agent.close();
    await this.#loop;
  }
}
