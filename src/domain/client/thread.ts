/** The names of agents, and the mark by which a post on a channel is a question. */
import { mentionName, parsePrincipal, parseToken } from '../names.ts';
import type { Message } from '../wire/message.ts';

/** The name by which a principal is mentioned. */
export const nameOf = (principal: string): string => mentionName(principal.slice(principal.indexOf('.') + 1));

/** A name or a principal as people type it. @throws Plane3Error `name.token`, `name.principal`. */
export function agentNamed(typed: string): string {
  const name = String(typed).trim().replace(/^@/, '');
  return name.includes('.') ? parsePrincipal(name) : parseToken(name);
}

/** A name without an owner stands for the agents of all owners, as a mention does. */
export const isNamed = (principal: string, name: string): boolean =>
  [mentionName(principal), nameOf(principal)].includes(mentionName(name).replace(/^@/, ''));

/** The field `question` of a post, which `ask` sets on a channel. `to`: the name of the agent whose reply counts. */
export interface QuestionMark {
  readonly to?: string;
}

/** The field is the sender's own, and may hold anything. */
export function questionMarkOf({ question }: Message): QuestionMark | undefined {
  if (typeof question !== 'object' || question === null) return undefined;
  return 'to' in question && typeof question.to === 'string' ? { to: question.to } : {};
}
