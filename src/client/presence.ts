/**
 * Publishes the agent's presence (a row that says it is online) every two seconds. The row expires six seconds
 * after its last update.
 */
import { headers } from '@nats-io/nats-core';
import { type Member, principalOf } from '../domain/names.ts';
import type { PresenceRow } from '../domain/wire/rows.ts';
import { buckets, keySubject } from '../domain/wire/subjects.ts';
import type { AgentConnection } from './agent-connection.ts';

const HEARTBEAT_MS = 2_000;

export interface PresenceCard {
  readonly name: string;
  /** The kind of participant, such as agent, person or service. */
  readonly kind: string;
}

export class Presence {
  readonly #link: AgentConnection;
  readonly #subject: string;
  readonly #row: (status: string) => PresenceRow;
  #status = 'available';
  #timer: NodeJS.Timeout | undefined;

  constructor({
    link,
    space,
    member,
    card,
  }: { link: AgentConnection; space: string; member: Member; card: PresenceCard }) {
    const id = principalOf(member);
    this.#link = link;
    this.#subject = keySubject(buckets(space).presence, id);
    this.#row = (status) => ({ card: { id, ...card }, status, lifecycleUid: member.uid, ts: Date.now() });
  }

  start(): void {
    this.#timer ??= setInterval(() => this.#beat(), HEARTBEAT_MS);
    this.#beat();
  }

  get isAnnounced(): boolean {
    return this.#timer !== undefined;
  }

  /** Sets the agent's status: a free-form word such as `available` or `busy`. */
  say(status: string): void {
    this.#status = status;
    if (this.#timer !== undefined) this.#beat();
  }

  #beat(): void {
    this.#link.broker.publish(this.#subject, JSON.stringify(this.#row(this.#status)));
  }

  /** Removes the presence at once instead of letting it expire. */
  stop(): void {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    if (!this.#link.isUp()) return;
    const head = headers();
    head.set('KV-Operation', 'DEL');
    this.#link.connection.publish(this.#subject, undefined, { headers: head });
  }
}
