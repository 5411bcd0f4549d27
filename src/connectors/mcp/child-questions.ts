/** `cotal mcp --child` inside a run: the model's direct questions are children of the run's job. */
import type { Agent, ChildOptions, ChildRequest, Message } from '../../client/client.ts';
import { digestOf, type Parent } from '../../client/working/parent.ts';
import { agentNamed, nameOf } from '../../domain/client/agent-names.ts';
import { childMentionsIn } from '../../domain/client/mentions.ts';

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

  ask(agent: Agent, request: ChildRequest, options: ChildOptions): Promise<Message> {
    return agent.childrenOf(this.#parent).ask(request, options, { foundMentions: childMentionsIn(request.text ?? '') });
  }
}
