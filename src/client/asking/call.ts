/** What a call of `ask` is given, by its caller and by the client. */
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
  /** Ends the wait with its reason. A question that was sent stays, and one that was not is never sent. */
  readonly signal?: AbortSignal | undefined;
  /** Called when the question is stored, or known to have been asked before; `earlier` is that post, if it was found. */
  readonly onAsked?: (question: Posted, earlier?: Message) => void;
  /** Called when the recipient of a direct question asks back. Its question is no answer, and stays pending. */
  readonly onQuestion?: (question: Message) => void;
  /** Called once if a direct question is pending while no reader of its recipient is connected. */
  readonly onNoReader?: () => void;
  /** Called with the latest note of the handler that works on a direct question, within 5 s of a change. */
  readonly onProgress?: (text: string) => void;
  /** The `id` was never used before, so the history is not searched for it. */
  readonly isNewId?: boolean;
  /** Only a reply of this agent counts: a name or a principal. */
  readonly from?: string;
  /** The reply to a direct question also stays in the agent's inbox. */
  readonly keepPending?: boolean;
  /** Called during the wait when the broker or the daemon stops answering, and with undefined when both are back. */
  readonly onAway?: (what: 'broker' | 'daemon' | undefined) => void;
}

/** What the questions of a client share. */
export interface Asker {
  readonly space: string;
  readonly principal: string;
  readonly open: boolean;
  /** The client's root. */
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
  /** `asked`: the program has closed the client. */
  closed(): { readonly asked: boolean } | null;
}

/** A checked call of `ask`. */
export interface Call {
  readonly ticket: Ticket;
  /** Undefined if the call has no content, and only waits again for an earlier question. */
  readonly message: Message | undefined;
  readonly hasRandomId: boolean;
  /** The caller chose the id, and may have used it before. */
  readonly named: boolean;
  /** The sequence of the question, if the caller knows that it was asked. It may have left the history. */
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
