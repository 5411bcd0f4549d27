/** The types of a call of `ask`: the caller's options, and the parts of the client that the call uses. */
import type { AnyActorRef } from 'xstate';
import type { Message } from '../../domain/wire/message.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Ignored } from '../ignored.ts';
import type { Lookups } from '../lookups.ts';
import type { Address, Addresses } from '../posting/addresses.ts';
import type { Direct } from '../posting/direct.ts';
import type { Entrance, Ticket } from '../posting/entrance.ts';
import type { Posted } from '../posting/posting.ts';
import type { Tracing } from '../tracing/tracing.ts';
import type { Jobs } from './jobs.ts';
import type { ReplyListeners } from './reply-listeners.ts';
import type { TakenReplies } from './taken-replies.ts';

export interface AskOptions {
  /** How long to wait for a reply once the question is stored, in milliseconds. Default: 5 minutes. */
  readonly waitMs?: number;
  /** Aborting rejects the call with the signal's reason. A question that was already sent stays posted; any other is never sent. */
  readonly signal?: AbortSignal | undefined;
  /** Called when the question is stored, or known to have been asked before; `earlier` is that post, if it was found. */
  readonly onAsked?: (question: Posted, earlier?: Message) => void;
  /** Called when the recipient of a direct question asks a question in return. That is not the answer, and stays pending. */
  readonly onQuestion?: (question: Message) => void;
  /** Called once if a direct question is pending while no reader of its recipient is connected. */
  readonly onNoReader?: () => void;
  /** Called with the latest progress note of the handler that works on a direct question, within 5 s of a change. */
  readonly onProgress?: (text: string) => void;
  /** Promises that the `id` was never used before, so that the history need not be searched for it. */
  readonly isNewId?: boolean;
  /** Accepts only a reply from this agent, given by its name or principal. */
  readonly from?: string;
  /** Leaves the reply to a direct question pending in the agent's inbox, instead of confirming it. */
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
  readonly addresses: Addresses;
  readonly direct: Direct;
  readonly jobs: Jobs;
  readonly lookups: Lookups;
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
  /** Undefined if the call has no content, and only waits again for an earlier question. */
  readonly message: Message | undefined;
  readonly hasRandomId: boolean;
  /** The caller chose the id, and may have used it before. */
  readonly named: boolean;
  /** The sequence of the question, if the caller knows that it was posted before. The history may no longer have that post. */
  readonly askedSeq?: number | undefined;
  readonly options: AskOptions;
  readonly id: string;
  /** The channel on which replies come. */
  readonly channel: string;
  /** The agent whose reply counts, as the caller has named it. */
  readonly recipient: string | undefined;
  /** Undefined unless the question is a direct post. */
  readonly address: Address | undefined;
  readonly waitMs: number;
}
