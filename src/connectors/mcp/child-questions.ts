/** `cotal mcp --child` inside a run: the model's direct questions are children of the run's job. */
import type { Agent, ChildOptions, ChildRequest, Message } from '../../client/client.ts';
import { digestOf, type Parent } from '../../client/working/parent.ts';
import { childMentionsIn } from '../../domain/client/mentions.ts';
import { agentNamed, nameOf } from '../../domain/client/thread.ts';
import { memberKey } from '../../domain/names.ts';

export class ChildQuestions {
  readonly #parent: Parent;
  /** How many equal questions the model has asked, by their digest. */
  readonly #counts = new Map<string, number>();

  constructor(parent: Parent) {
    this.#parent = parent;
  }

  /** Names the step of a new question. A repeated run gets the same names, and so the same children. */
  nextStep({ to, text, data, contextId }: ChildRequest): string {
    const content = digestOf(nameOf(agentNamed(to)), text, data, contextId);
    const count = (this.#counts.get(content) ?? 0) + 1;
    this.#counts.set(content, count);
    return `question ${count}`;
  }

  /** An application has one entry for all its runs, also for those of other agents' workers. */
  whyNot({ member }: Agent): string | undefined {
    if (memberKey(member) === this.#parent.member) return undefined;
    return `this question is no child job: the run is one of ${this.#parent.link.above.at(-1)}, and you are another agent`;
  }

  ask(agent: Agent, request: ChildRequest, options: ChildOptions): Promise<Message> {
    return agent.childrenOf(this.#parent).ask(request, options, { foundMentions: childMentionsIn(request.text ?? '') });
  }
}
