/**
 * Members that get an entry while the reader has no state for them, as a whole fleet does with the first post after a
 * start. Most have nothing else in the stores. A few requests show that for many of them, and their lanes need none.
 *
 * What was read stays valid until the member's lane takes it, because nothing is handed off to a member before that.
 */
import type { LaneMark } from '../../../domain/wire/rows.ts';
import type { Copies, Entries, Rows } from '../../ports.ts';
import type { MemberState } from '../members/member-state.ts';
import { Position } from '../members/position.ts';
import { type EntryCount, isListComplete } from './backlog.ts';

/** Fewer members read for themselves: counting the messages of all members would cost more. */
const GROUP_MIN = 24;
/** The lanes of a group run without a pause, and must not hold up the daemon for long. */
const GROUP_MAX = 250;

interface NewcomerPorts {
  readonly entries: Entries;
  readonly copies: Copies;
  readonly rows: Rows;
}

/** Of a member that has a grant and no copy. */
type Found = EntryCount & { readonly mark: LaneMark };
type Findings = ReadonlyMap<MemberState, Found>;

export class Newcomers {
  readonly #unread = new Set<MemberState>();
  readonly #groups = new Map<MemberState, Promise<Findings>>();

  add(state: MemberState): void {
    this.#unread.add(state);
  }

  /** The member's lane recovers its state in another way. */
  forget(state: MemberState): void {
    this.#unread.delete(state);
    this.#groups.delete(state);
  }

  /** Recovers the state of a member that has a grant, and only the entries that the writer has told of. Else false. */
  async recover(ports: NewcomerPorts, state: MemberState): Promise<boolean> {
    if (this.#unread.has(state) && this.#unread.size >= GROUP_MIN) this.#readNextGroup(ports, state);
    const findings = this.#groups.get(state);
    this.forget(state);
    const found = (await findings)?.get(state);
    if (found === undefined || !isListComplete(state, found)) return false;
    const [first = 0] = state.upcoming.seqs;
    if (first <= found.mark.handedTo) return false;
    const position = new Position({ ...found.mark, orphans: undefined }, first - 1);
    state.recovered({ position, copies: [], settled: [], hasMore: true, isListProven: true });
    return true;
  }

  #readNextGroup(ports: NewcomerPorts, first: MemberState): void {
    const group = [...new Set([first, ...this.#unread])].slice(0, GROUP_MAX);
    const findings = readGroup(ports, group);
    for (const state of group) {
      this.#unread.delete(state);
      this.#groups.set(state, findings);
    }
  }
}

/** Leaves out every member about which a read has failed. */
async function readGroup({ entries, copies, rows }: NewcomerPorts, group: readonly MemberState[]): Promise<Findings> {
  const findings = new Map<MemberState, Found>();
  // After the barrier, a hand-off of an earlier daemon is either among the copies or will never be stored.
  if ((await copies.barrier()).kind !== 'stands') return findings;
  const [held, owed] = await Promise.all([copies.counts({}), entries.counts({})]);
  if (held.kind !== 'read' || owed.kind !== 'read') return findings;
  const readRows = async (state: MemberState): Promise<void> => {
    const { key, member } = state;
    const [marked, granted] = await Promise.all([rows.mark({ member }), rows.acl({ member })]);
    if (marked.kind === 'silent' || granted.kind === 'silent' || granted.acl.kind !== 'grant') return;
    findings.set(state, { mark: marked.mark, count: owed.counts.get(key), lastSeq: owed.lastSeq });
  };
  await Promise.all(group.filter(({ key }) => !held.counts.has(key)).map(readRows));
  return findings;
}
