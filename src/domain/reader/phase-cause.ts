/** What can change a member's phase. `member-state.ts` names one with every fact, and `member.machine.ts` has them as events. */
export type PhaseCause =
  | 'entries.stored'
  /** The reader may have dropped its list of the member's next entries, or their posts. */
  | 'list.dropped'
  | 'copy.settled'
  | 'read.announced'
  /** A recovery or a review was asked for. */
  | 'state.doubted'
  /** The reader forgets a resting member, because it remembers too many copies. */
  | 'state.dropped'
  | `${'step' | 'removal' | 'lane'}.${'began' | 'ended'}`;
