/** Decides by the current rows what a member may still get. The broker is asked every time. */

import { type Member, readMember } from '../../domain/names.ts';
import { type Disposition, disposition, isMention, type MembershipState } from '../../domain/reader/disposition.ts';
import { ANY_GENERATION } from '../../domain/wire/entry.ts';
import type { AclState } from '../../domain/wire/rows.ts';
import type { HeldCopy, HeldEntry, Rows, Silent } from '../ports.ts';

interface PostRef {
  readonly channel: string;
  readonly seq: number;
  readonly generation: number;
}

export interface Authorizer {
  readonly kind: 'judge';
  readonly acl: AclState;
  disposition(of: PostRef): Disposition;
  /** The entry with the generation of its membership row, if that could not be read when the entry was stored. */
  withGeneration(held: HeldEntry): HeldEntry;
  /** For each channel whose membership row was asked for: its generation, or 0 if it is absent or unreadable. */
  readonly generations: ReadonlyMap<string, number>;
}

/** Reads the current rows that are needed to judge `of`. */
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

/** The facts that a copy is judged by. */
export const postRefOf = (copy: HeldCopy): PostRef => ({
  channel: copy.channel,
  seq: copy.post,
  generation: copy.generation,
});

/** The reader is told of valid names only. */
export function memberOf(key: string): Member {
  const member = readMember(key);
  if (member === undefined) throw new Error(`"${key}" is not a member`);
  return member;
}
