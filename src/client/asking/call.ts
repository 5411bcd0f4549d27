/** The types of a call of `ask`: the caller's options, and the parts of the client that the call uses. */
import type { AnyActorRef } from 'xstate';
import type { Message } from '../../domain/wire/message.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Daemon } from '../daemon.ts';
import type { Ignored } from '../ignored.ts';
import type { Lookups } from '../lookups.ts';
import type { Patience } from '../patience.ts';
import type { Address, Addresses } from '../posting/addresses.ts';
import type { Direct } from '../posting/direct.ts';
import type { Entrance, Ticket } from '../posting/entrance.ts';
import type { Posted } from '../posting/posting.ts';
import type { Tracing } from '../tracing/tracing.ts';
import type { Jobs } from './jobs.ts';
import type { ReplyListeners } from './reply-listeners.ts';
import type { TakenReplies } from './taken-replies.ts';

/** The options of `agent.ask()`. */
export interface AskOptions {
  /** How long to wait for a reply once the question is stored, in milliseconds. Default: 5 minutes. */
  readonly waitMs?: number;
  /**
   * Aborts the call, which then rejects with the signal's reason. A question that was not sent yet is never sent. One
   * that was sent stays posted: ask with the same `id` to wait again, or remove a direct question with
   * `agent.cancel()`.
   */
  readonly signal?: AbortSignal | undefined;
  /** Called when the question is stored, or turns out to have been asked before. `earlier` is the earlier question, if found. */
  readonly onAsked?: (question: Posted, earlier?: Message) => void;
  /**
   * Called when the recipient of a direct question asks a question in return. Its question is not the answer, and stays pending.
   */
  readonly onQuestion?: (question: Message) => void;
  /** Called once if a direct question is pending while no client of its recipient is reading or working. */
  readonly onNoReader?: () => void;
  /**
   * Called once if a direct question is pending while its recipient runs `cotal listen`, which announces posts but does
   * not read them.
   */
  readonly onListening?: () => void;
  /**
   * Called once if a direct question is pending while its recipient is the session of an AI application that a post
   * cannot wake.
   */
  readonly onUnwakeable?: () => void;
  /** For a direct question, called with the latest progress note of the recipient's handler, within 5 s of a change. */
  readonly onProgress?: (text: string) => void;
  /**
   * Set this if the question's `id` was never used before. The client then skips searching the history for an earlier
   * question with that id.
   */
  readonly isNewId?: boolean;
  /**
   * Accepts only a reply from this agent, given by its name or principal. It does not apply to a direct question.
   * Default: the `from` with which an earlier question with this id was asked.
   */
  readonly from?: string;
  /** Leaves the reply to a direct question pending for the agent, instead of confirming it. */
  readonly keepPending?: boolean;
  /** Called during the wait when the broker or the daemon stops answering, and with undefined when both are back. */
  readonly onAway?: (what: 'broker' | 'daemon' | undefined) => void;
}

/** The parts of the client that all calls of `ask` share. */
export interface Asker {
  readonly space: string;
  readonly principal: string;
  readonly open: boolean;
  /** The client's root actor, which is the parent of each question's actor. */
  readonly actor: AnyActorRef;
  readonly entrance: Entrance;
  readonly link: AgentConnection;
  readonly daemon: Pick<Daemon, 'epochs'>;
  readonly addresses: Addresses;
  readonly direct: Direct;
  readonly jobs: Jobs;
  readonly lookups: Lookups;
  readonly patience: Patience;
  readonly listeners: ReplyListeners;
  readonly taken: TakenReplies;
  readonly ignored: Ignored;
  readonly tracing: Tracing;
  /** Null while the client is open. `asked` is true if the program closed it, and false if an error did. */
  closed(): { readonly asked: boolean } | null;
}

/** A call of `ask` whose arguments have been validated. */
export interface Call {
  readonly ticket: Ticket;
  /** The question to post. Undefined if the caller gave only an id, to resume waiting for the reply to an earlier question. */
  readonly message: Message | undefined;
  readonly hasRandomId: boolean;
  /** True if the caller chose the question's id, and so may have asked with that id before. */
  readonly named: boolean;
  /** The question's sequence, if the caller knows that it was posted before. It may have been trimmed from the history since. */
  readonly askedSeq?: number | undefined;
  /** The call does not wait for a reply that has not come yet. */
  readonly looksOnce?: boolean | undefined;
  /** Sets the question's mark `addendum`; see `DirectMark`. */
  readonly addendum?: true | undefined;
  readonly options: AskOptions;
  readonly id: string;
  /** The channel on which replies come. */
  readonly channel: string;
  /** The only agent whose reply is accepted, by the name or principal that the caller gave. Undefined if it gave none. */
  readonly recipient: string | undefined;
  /** Undefined unless the question is a direct post. */
  readonly address: Address | undefined;
  readonly waitMs: number;
}
