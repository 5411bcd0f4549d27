/** Reads and compares the names of agents. A principal is `owner.name`, and people mostly type only the name. */
import { mentionName, parsePrincipal, parseToken } from '../names.ts';

/** The name by which a principal is mentioned. */
export const nameOf = (principal: string): string => mentionName(principal.slice(principal.indexOf('.') + 1));

/** A name or a principal as people type it. @throws Plane3Error `name.token`, `name.principal`. */
export function agentNamed(typed: string): string {
  const name = String(typed).trim().replace(/^@/, '');
  return name.includes('.') ? parsePrincipal(name) : parseToken(name);
}

/** Whether `name` means this principal. A name without an owner stands for the agents of all owners, as a mention does. */
export const isNamed = (principal: string, name: string): boolean =>
  [mentionName(principal), nameOf(principal)].includes(mentionName(name).replace(/^@/, ''));
