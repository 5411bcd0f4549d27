/** A member's copies, from its state where that is possible. The broker gives no copy without its body. */
import { type Member, memberKey } from '../../domain/names.ts';
import type { Copies, HeldCopy } from '../ports.ts';
import type { Members } from '../reader/members/members.ts';
import { answered, orSilent } from '../silence.ts';

export interface CopiesPorts {
  readonly copies: Copies;
  readonly members: Pick<Members, 'known'>;
}

/** The numbers differ while a confirmation or a hand-off is on its way. */
const COUNT_ATTEMPTS = 3;

/** The copies in the member's state, in order, if the store has as many. */
export async function knownCopies({ copies, members }: CopiesPorts, member: Member): Promise<HeldCopy[] | 'unknown'> {
  const key = memberKey(member);
  for (let attempt = 0; attempt < COUNT_ATTEMPTS; attempt++) {
    const stored = answered(await copies.counts({ member }));
    const state = members.known(key);
    if (state === undefined || state.position.mark.handedTo === 0) break;
    if (state.copies.size === (stored.counts.get(key) ?? 0)) return state.copies.all;
  }
  return 'unknown';
}

/** As `Copies.held`, which is asked only if the copies are not known. */
export async function heldCopies(ports: CopiesPorts, member: Member): ReturnType<Copies['held']> {
  const known = await orSilent(knownCopies(ports, member));
  if (known === 'silent') return { kind: 'silent', why: 'the copies were not counted' };
  return known === 'unknown' ? ports.copies.held({ member }) : { kind: 'read', copies: known };
}
