/**
 * A question and the posts that name its id. Senders choose their ids, so another agent may have asked with the same
 * one: a reply that mentions that agent, and not the asker, is meant for it.
 */
import { mentionName, parsePrincipal, parseToken } from '../names.ts';
import { type Message, mentionsOf } from '../wire/message.ts';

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

/** In place of the sequence of a post that was only heard. */
const LIVE = Number.MAX_SAFE_INTEGER;

export class Thread {
  /** Sequence of the asker's question; null on an open mesh, and undefined while none is known. */
  seq: number | null | undefined;
  /** That question, if the history has it. */
  question: Message | undefined;
  readonly #id: string;
  readonly #asker: string;
  readonly #rivals = new Set<string>();
  readonly #replies: { readonly message: Message; readonly seq: number }[] = [];

  constructor(id: string, asker: string) {
    this.#id = id;
    this.#asker = asker;
  }

  /** @param seq Undefined for a live post, which is newer than the history. */
  add(message: Message, seq?: number): void {
    const isOwn = message.from.id === this.#asker;
    if (message.replyTo === this.#id) {
      const isKnown = seq !== undefined && this.#replies.some((reply) => reply.seq === seq);
      if (!isOwn && !isKnown) this.#replies.push({ message, seq: seq ?? LIVE });
    } else if (message.id === this.#id && !isOwn) this.#rivals.add(nameOf(message.from.id));
    if (message.id !== this.#id || !isOwn || seq === undefined) return;
    this.seq ??= seq;
    this.question ??= message;
  }

  /** Undefined if it was only heard. */
  seqOf(reply: Message): number | undefined {
    return this.#replies.find(({ message, seq }) => message === reply && seq !== LIVE)?.seq;
  }

  /** Oldest first. */
  get replies(): Message[] {
    return this.#replies
      .toSorted((a, b) => a.seq - b.seq)
      .flatMap(({ message, seq }) => (seq > (this.seq ?? 0) && this.#isForAsker(mentionsOf(message)) ? [message] : []));
  }

  #isForAsker(mentions: readonly string[]): boolean {
    return mentions.includes(nameOf(this.#asker)) || !mentions.some((name) => this.#rivals.has(name));
  }
}
