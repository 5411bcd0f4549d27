/** The field `question` of a post, by which `ask` marks a post on a channel as a question. */
import type { Message } from '../wire/message.ts';

export interface QuestionMark {
  /** The name of the agent whose reply counts. */
  readonly to?: string;
}

/** The field is the sender's own, and may hold anything. */
export function questionMarkOf({ question }: Message): QuestionMark | undefined {
  if (typeof question !== 'object' || question === null) return undefined;
  return 'to' in question && typeof question.to === 'string' ? { to: question.to } : {};
}
