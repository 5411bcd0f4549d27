/**
 * Decides which posts a member may still get. It reads the member's grant and memberships from the broker each time,
 * never from a cache.
 */

import { type Member, readMember } from '../../../domain/names.ts';
import { type Disposition, disposition, isMention, type MembershipState } from '../../../domain/reader/disposition.ts';
import { ANY_GENERATION } from '../../../domain/wire/entry.ts';
import type { AclState } from '../../../domain/wire/rows.ts';
import type { HeldCopy, HeldEntry, Rows, Silent } from '../../ports.ts';

interface PostRef {
  readonly channel: string;
  readonly seq: number;
  readonly generation: number;
}

export interface Authorizer {
  readonly kind: 'judge';
  readonly acl: AclState;
  disposition(of: PostRef): Disposition;
  /**
   * Fills in an entry's membership generation, the number of the join that it belongs to, if that was unknown when the
   * entry was stored.
   */
  withGeneration(held: HeldEntry): HeldEntry;
  /** The generation of each membership row that was read, by channel; 0 if the row is absent or unreadable. */
  readonly generations: ReadonlyMap<string, number>;
}

/** Reads the member's current grant, and its memberships in the channels of the given posts. */
export async function loadAuthorizer(rows: Rows, member: Member, of: readonly PostRef[]): Promise<Authorizer | Silent> {
  const channels = [...new Set(of.filter((each) => !isMention(each)).map((each) => each.channel))];
  const [acl, ...memberships] = await Promise.all([
    rows.acl({ member }),
    ...channels.map((channel) => rows.membership({ channel, member })),
  ]);
  if (acl.kind === 'silent') return acl;
  const states = new Map<string, MembershipState>();
  for (const [i, read] of memberships.entries()) {
    if (read.kind === 'silent') return read;
    states.set(channels[i] ?? '', read.kind === 'unreadable' ? { kind: 'unknown' } : read);
  }
  return {
    kind: 'judge',
    acl: acl.acl,
    get generations() {
      return new Map([...states].map(([channel, state]) => [channel, state.kind === 'row' ? state.row.generation : 0]));
    },
    disposition: (each) => disposition(each, acl.acl, states.get(each.channel) ?? { kind: 'absent' }),
    withGeneration: (held) => {
      const { entry } = held;
      const state = entry?.generation === ANY_GENERATION ? states.get(entry.channel) : undefined;
      if (entry === undefined || state?.kind !== 'row') return held;
      return { ...held, entry: { ...entry, generation: state.row.generation } };
    },
  };
}

/** The fields of a copy that its authorization depends on. */
export const postRefOf = (copy: HeldCopy): PostRef => ({
  channel: copy.channel,
  seq: copy.post,
  generation: copy.generation,
});

/** Parses a member's key. The reader gets only valid keys, so an invalid one is a bug, and throws. */
export function memberOf(key: string): Member {
  const member = readMember(key);
  if (member === undefined) throw new Error(`"${key}" is not a member`);
  return member;
}
