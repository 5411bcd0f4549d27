/**
 * The two accounts of a space: agents are in one; the streams, the daemon and the manager in the other, the plane's. The
 * broker sends an answer to whatever subject its request names, without asking whether the requester may publish there.
 * For an agent that is a subject of the agents' account, which has nothing but the services listed here
 * (docs/decisions/accounts.md).
 */
import {
  bucketStream,
  buckets,
  keySubject,
  LEASE_KEY,
  livenessSubject,
  railSubjects,
  streams,
} from '../wire/subjects.ts';

/** Public keys of the accounts. They are the same in a space that has not been moved to two accounts yet. */
export interface Accounts {
  readonly agents: string;
  readonly plane: string;
}

export const eachAccount = ({ agents, plane }: Accounts): string[] => [...new Set([agents, plane])];

export interface Service {
  readonly subject: string;
  /** Its subject in the agents' account, if that is another one. */
  readonly importedAs?: string;
  /** Whether a request can have more than one answer. */
  readonly streamed?: true;
}

/** What the plane's account exports to that of the agents. Permissions decide which agent may use what. */
export function servicesOf(space: string): Service[] {
  const { dlv } = streams(space);
  const { delivery, channels, presence } = buckets(space);
  const row = (bucket: string, key: string): string =>
    `$JS.API.DIRECT.GET.${bucketStream(bucket)}.${keySubject(bucket, key)}`;
  return [
    { subject: `cotal.${space}.chat.>` },
    { subject: `$JS.API.CONSUMER.MSG.NEXT.${dlv}.*`, streamed: true },
    // Covers both formats of ack subjects. The broker refuses all of them as reply subjects.
    { subject: '$JS.ACK.>' },
    { subject: `$JS.API.CONSUMER.INFO.${dlv}.*` },
    { subject: row(delivery, LEASE_KEY) },
    { subject: row(channels, '>') },
    { subject: keySubject(presence, '*.*') },
    { subject: railSubjects(space, 'delivery') },
    { subject: livenessSubject(space, '*.*'), streamed: true },
    // Nobody answers here. An account without this import gets a JetStream API of its own, which answers "not enabled"
    // to each request, beside the real answer.
    { subject: `cotal.${space}.nothing`, importedAs: '$JS.API.INFO' },
  ];
}
