/** What a provider link needs from outside. */
import type { AnyActorRef } from 'xstate';

/** One socket. After `close` its listener is not called any more. */
export interface Wire {
  /** Resolves when the system has accepted the text, or when that failed: after `timeoutMs`, or without a socket. */
  send(of: { text: string; timeoutMs: number }): Promise<{ kind: 'written' } | { kind: 'failed'; why: string }>;
  /** Closes the socket for good, even while it is still opening. */
  close(): void;
}

export interface WireListener {
  opened(): void;
  /** `data` is the text of a text frame; any other type means a binary frame. */
  message(data: unknown): void;
  /** The server answered the upgrade with this HTTP status instead. */
  turnedAway(status: number): void;
  /** The connection failed before it was open. `code` is the system's, such as ECONNREFUSED. */
  failed(of: { code: string; message: string }): void;
  closed(of: { code: number; reason: string }): void;
}

export interface Dialer {
  /** Must not reveal the address or the token to anybody else. */
  dial(of: { token: string; listener: WireListener }): Wire;
}

export type TokenAnswer =
  | { readonly kind: 'token'; readonly token: string }
  /** There will never be a token: asking again is useless. */
  | { readonly kind: 'refused'; readonly code: string; readonly message: string }
  | { readonly kind: 'unavailable'; readonly code: string; readonly message: string };

export interface TokenSource {
  /** Tries once; the caller decides whether to try again. `renew` means that the last token was refused. */
  read(of: { renew: boolean; signal: AbortSignal }): Promise<TokenAnswer>;
}

/** The agents of the node's workspace, looked up over HTTP. */
export interface Directory {
  find(of: {
    name: string;
    signal: AbortSignal;
  }): Promise<
    | { kind: 'found'; agentId: string; node: string | null; provider: string; isLocated: boolean }
    | { kind: 'absent' }
    | { kind: 'unavailable'; code: string }
  >;
  /** Binds an agent that has no location yet to this node. */
  bind(of: {
    name: string;
    signal: AbortSignal;
  }): Promise<
    | { kind: 'bound'; agentId: string; provider: string }
    | { kind: 'refused'; code: string }
    | { kind: 'unavailable'; code: string }
  >;
  /** Has the server record that a delivery cannot be passed on. */
  skip(of: { name: string; seq: number; reason: string; signal: AbortSignal }): Promise<SkipAnswer>;
}

/** `refused`: this server keeps no such record. */
export type SkipAnswer = { kind: 'recorded' } | { kind: 'refused' | 'unavailable'; code: string };

/** A message for one agent. An agent's messages arrive in order, each once per connection. */
export interface Delivery {
  readonly agentId: string;
  /** The agent's name on the node. */
  readonly agent: string;
  readonly seq: number;
  readonly msgId: string;
  readonly mode: 'wait' | 'steer';
  readonly payload: { readonly type: string; readonly data: unknown };
  /** When it was posted, in Unix seconds by the server's clock. A server before 0.10.0 does not say. */
  readonly createdAt?: number | undefined;
  /** Whether this process remembers that it has surfaced it, on an earlier connection. */
  readonly isRepeat: boolean;
  /** Aborted when its connection ends. The message will be sent again then, and confirming this one has no effect. */
  readonly ended: AbortSignal;
  /** Confirms that the message was surfaced. It is acknowledged with all lower ones, on its own connection only. */
  confirm(): void;
  /** Has the server record that the message cannot be surfaced. It still has to be confirmed. */
  skip(reason: string): Promise<SkipAnswer>;
}

/** The server's cursor of an agent: nothing up to it is waited for any more. */
export interface Certified extends Pick<Delivery, 'agentId' | 'agent'> {
  readonly cursor: number;
}

/** Receives the messages and surfaces them. */
export interface Deliveries {
  /** Called before anything else with the link's actor, as the parent for actors of the receiver. */
  runUnder?(link: AnyActorRef): void;
  take(delivery: Delivery): void;
  /** Called before an agent's first message on each connection, and when the server has skipped some. */
  certified?(certified: Certified): void;
}
