/**
 * The tool `confirm`. In a session it leaves no asker waiting: the first call keeps a question that has no reply, and the
 * second tells its sender that none will come.
 */
import { z } from 'zod';
import type { Agent } from '../../client/client.ts';
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { WithAgent } from '../connection.ts';
import type { ConfirmExplicit } from './confirm-explicit.ts';
import type { Item } from './keeper.ts';
import { parameters, WRITES } from './parameters.ts';
import { wasKept } from './post-state.ts';
import { fitting } from './shown.ts';

export const confirmTool = {
  description:
    'Say that you are done with posts of your inbox, so that they do not come again. Call it after the work.',
  inputSchema: parameters({ receipts: z.array(z.string()).describe('The receipt of each post') }),
  outputSchema: z.object({ unconfirmed: z.number().describe('Posts that you still have to confirm') }),
  annotations: { ...WRITES, idempotentHint: true },
};

export const sessionConfirmTool = {
  ...confirmTool,
  description: `${confirmTool.description} A post with sender_waits needs a reply instead.`,
  outputSchema: confirmTool.outputSchema.extend({
    kept: z.array(z.string()).optional().describe('The receipts of the posts that are not confirmed'),
    note: z.string().optional(),
  }),
  annotations: WRITES,
};
type Answer = z.infer<typeof sessionConfirmTool.outputSchema>;

const KEPT =
  'The posts in kept are not confirmed, because their senders wait for a reply and cannot see your window. Answer with post and reply_to. If you have no reply, confirm them again: that tells the senders so.';

export class McpConfirm {
  readonly #keeper: ConfirmExplicit;
  readonly #withAgent: WithAgent;

  constructor(keeper: ConfirmExplicit, withAgent: WithAgent) {
    this.#keeper = keeper;
    this.#withAgent = withAgent;
  }

  async confirm(names: readonly string[]): Promise<Answer> {
    const { record } = this.#keeper;
    const items = [...new Set(names.map((name) => record.withName(name).item))];
    const awaited = await this.#awaited(items.filter(({ page }) => page.sender_waits));
    const kept = awaited.filter((item) => !wasKept(record.get(item.receipt)));
    const notes = kept.length > 0 ? [KEPT] : [];
    const declined = awaited.filter((item) => !kept.includes(item));
    try {
      if (declined.length > 0) await this.#withAgent((agent) => tellNoReply(agent, declined));
    } catch (error) {
      kept.push(...declined);
      notes.push(`A sender could not be told that no reply comes, so call confirm again: ${messageOf(error)}`);
    }
    await this.#keeper.confirm(items.filter((item) => !kept.includes(item)).map(({ receipt }) => receipt));
    const receipts = kept.map(({ receipt }) => receipt);
    record.change(kept, { type: 'confirm.refused' });
    const unconfirmed = record.shown.length - record.shelved.length;
    return kept.length === 0 ? { unconfirmed } : { unconfirmed, kept: fitting(receipts, 1 / 2), note: notes.join(' ') };
  }

  /** The questions that are still pending, and that this agent has not answered. While that is unknown, they count. */
  async #awaited(questions: readonly Item[]): Promise<Item[]> {
    const stillHeld = (): Item[] => questions.filter((item) => this.#keeper.shown.includes(item));
    if (stillHeld().length === 0) return [];
    const answered = await this.#withAgent(async (agent) => {
      const replies = questions.map(({ head, page }) => agent.hasReplied({ message: head, seq: page.seq }));
      // Check only these questions. Any other cancelled job must stay held, or the session's listener misses its cancel.
      const [found] = await Promise.all([Promise.allSettled(replies), this.#keeper.withdrawEnded(agent, questions)]);
      return questions.filter((_, at) => found[at]?.status === 'fulfilled' && found[at].value);
    }).catch((): Item[] => []);
    return stillHeld().filter((item) => !answered.includes(item));
  }
}

async function tellNoReply(agent: Agent, questions: readonly Item[]): Promise<void> {
  await Promise.all(questions.map(({ head, page }) => agent.noReply({ message: head, seq: page.seq }, { waitMs: 0 })));
}
