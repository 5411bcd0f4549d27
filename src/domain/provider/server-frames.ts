/**
 * The frames that the server sends. Existing peers reject additional keys: an `error` has exactly `v, type, id, ok,
 * code, message` unless the peer asked for guidance, and a reply to `agent.register` has only the four keys of
 * `AgentReply`.
 */
import type { FrameErrorCode } from './codes.ts';

export type DeliveryMode = 'wait' | 'steer';

export interface ReplyFrame {
  readonly v: 1;
  readonly type: 'reply';
  readonly id: string;
  readonly ok: true;
  readonly data: object;
}

export interface ErrorFrame {
  readonly v: 1;
  readonly type: 'error';
  readonly id: string;
  readonly ok: false;
  readonly code: FrameErrorCode;
  readonly message: string;
  /** Only on `provider_instance_conflict`, and only for peers that advertised `relay:retry-guidance-v1`. */
  readonly retry_after_ms?: number;
}

export interface DeliverFrame {
  readonly v: 1;
  readonly type: 'deliver';
  readonly delivery_id: string;
  readonly agent_id: string;
  readonly agent: string;
  readonly msg_id: string;
  readonly seq: number;
  readonly mode: DeliveryMode;
  readonly payload: { readonly type: string; readonly data: unknown };
  /** When the message was posted, in Unix seconds. Only peers that advertised `relay:message-time-v1` get it. */
  readonly created_at?: number;
}

export interface InvokeFrame {
  readonly v: 1;
  readonly type: 'action.invoke';
  readonly invocation_id: string;
  readonly action: string;
  readonly input: unknown;
  readonly agent_id?: string;
  readonly agent_name?: string;
}

export type SendableFrame = DeliverFrame | InvokeFrame;
export type ServerFrame = ReplyFrame | ErrorFrame | SendableFrame;

export const replyFrame = (id: string, data: object): ReplyFrame => ({ v: 1, type: 'reply', id, ok: true, data });

export const errorFrame = (id: string, code: FrameErrorCode, message: string): ErrorFrame => ({
  v: 1,
  type: 'error',
  id,
  ok: false,
  code,
  message,
});

/** Reports a conflict. Peers that asked for guidance get the wait as a separate key, all others as a fixed suffix. */
export const conflictFrame = (id: string, retryAfterMs: number, guided: boolean): ErrorFrame => {
  const message = 'another instance of this provider is attached to this node';
  return guided
    ? { ...errorFrame(id, 'provider_instance_conflict', message), retry_after_ms: retryAfterMs }
    : errorFrame(id, 'provider_instance_conflict', `${message} (retry_after_ms=${retryAfterMs})`);
};

export interface AcceptedCapability {
  readonly name: string;
  readonly kind: string;
  readonly accepted: boolean;
  readonly reason?: string;
}

/** `data` of the reply to `node.register`: one entry of `accepted_capabilities` for every advertised one. */
export interface RegisterReply {
  readonly id: string;
  readonly name: string;
  readonly role: string;
  readonly status: string;
  readonly live: boolean;
  readonly provider: { readonly name: string; readonly instance_id: string };
  readonly accepted_capabilities: readonly AcceptedCapability[];
  readonly max_agents: number;
  readonly active_agents: number;
  /** Unix seconds. */
  readonly last_heartbeat_at: number;
}

/** `data` of the reply to `agent.register` and `agent.recover`. */
export interface AgentReply {
  readonly agent_id: string;
  readonly token: string;
  readonly name: string;
  /** The authoritative cursor, for agent-scoped readiness. */
  readonly delivery_ack_seq?: number;
}

/** `data` of the reply to `inventory.sync`. The numbers are counts. */
export interface InventoryReply {
  readonly rebound_agents: number;
  readonly open_invocations: number;
  readonly completed_invocations: number;
  readonly rescheduled_invocations: number;
  readonly rejected_agents: readonly { readonly agent_id: string; readonly code: FrameErrorCode }[];
  readonly cursors: readonly { readonly agent_id: string; readonly delivery_ack_seq: number }[];
}
