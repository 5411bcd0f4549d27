/**
 * The provider plane has one engine and two dialects: `native`, and `relay` for the relay broker and its SDK. One form
 * cannot serve both: they differ in the type of times and in the names of payloads. Nothing stored depends on the dialect.
 */
import { advertises, TIME_CAPABILITY } from '../../domain/provider/capabilities.ts';
import type { RegisterFrame } from '../../domain/provider/frames.ts';
import { strictJson } from '../../domain/provider/json.ts';
import type { DeliverFrame } from '../../domain/provider/server-frames.ts';

/** `dated`: the native dialect of a socket that has asked for the time of each message. */
export type Dialect = 'native' | 'dated' | 'relay';

export const dialectOfRequest = ({ headers }: Request): Dialect =>
  headers.has('x-relaycast-origin-client') ? 'relay' : 'native';

/** The broker 12.4.1 sends its release without that header, but with keys that a native release does not have. */
export const dialectOfRelease = (request: Request, body: object): Dialect =>
  'expected_token_hash' in body || 'delete_agent' in body ? 'relay' : dialectOfRequest(request);

/** Whether a release over HTTP is a relay broker's own cleanup after a worker. An operator's request lacks one of these keys. */
export const isBrokerCleanup = (body: object): boolean => 'expected_token_hash' in body && 'delete_agent' in body;

/** The version is the only mark that the sockets of all relay brokers have. */
export function dialectOfRegister({ version, capabilities }: RegisterFrame): Dialect {
  if (version.startsWith('relay-broker/')) return 'relay';
  return advertises(capabilities, TIME_CAPABILITY) ? 'dated' : 'native';
}

/**
 * Whether releasing an agent again is a success. A relay broker releases each worker twice, by a frame and over HTTP,
 * and blocks the worker's name if either is refused.
 */
export const releasesTwice = (dialect: Dialect): boolean => dialect === 'relay';

/** The idempotency key of a relay client, which sends it as a header. */
export const keyInHeader = (request: Request): string | undefined =>
  dialectOfRequest(request) === 'relay' ? (request.headers.get('idempotency-key') ?? undefined) : undefined;

/** The text of a delivery. A relay broker acknowledges a payload of an unknown type without showing it. */
export function deliveryText(dialect: Dialect, dated: DeliverFrame): string {
  if (dialect === 'dated') return strictJson(dated);
  const { created_at: _, ...frame } = dated;
  if (dialect === 'native' || frame.payload.type !== 'message') return strictJson(frame);
  const { channel, from, text } = frame.payload.data as { channel?: string; from: string; text: string };
  const data = { id: frame.msg_id, agent_name: from, channel_name: channel, text };
  const type = channel === undefined ? 'dm.received' : 'message.created';
  return strictJson({ ...frame, payload: { type, data } });
}
