/** Finds out whose credential this is: its permissions name exactly one lifecycle and one space. */
import type { UserClaims } from '../auth/claims.ts';
import type { Member } from '../names.ts';
import { chatOfChannel, chatSubject, readDeliveryConsumer, streams } from '../wire/subjects.ts';

export interface AgentIdentity {
  readonly space: string;
  readonly member: Member;
}

const INFO = '$JS.API.CONSUMER.INFO.';

/** The identity in an agent's permissions; undefined for a credential of another profile. */
export function readIdentity(claims: UserClaims): AgentIdentity | undefined {
  const found = (claims.nats.pub?.allow ?? []).flatMap((line) => {
    if (!line.startsWith(INFO)) return [];
    const [stream = '', consumer = '', ...rest] = line.slice(INFO.length).split('.');
    const member = readDeliveryConsumer(consumer);
    const space = stream.slice(streams('').dlv.length);
    return rest.length === 0 && member !== undefined && streams(space).dlv === stream ? [{ space, member }] : [];
  });
  return found.length === 1 ? found[0] : undefined;
}

/** Patterns of the channels that an agent may read and post to. */
export interface Grant {
  readonly read: string[];
  readonly post: string[];
}

export function readGrant({ nats }: UserClaims, space: string, principal: string): Grant {
  const below = (head: string, lines: readonly string[] = []): string[] =>
    lines.filter((line) => line.startsWith(head)).map((line) => line.slice(head.length));
  return {
    read: below(chatOfChannel(space, ''), nats.sub?.allow),
    post: below(chatSubject(space, principal, ''), nats.pub?.allow),
  };
}
