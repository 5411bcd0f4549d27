/**
 * A *flush* has all entries removed that are settled when it begins. It is for those who read INBOX without the daemon, and
 * take each entry for a pending post, as a backup does. They ask until nothing is left, so no request waits.
 */
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import type { MemberState } from '../members/member-state.ts';
import type { Members } from '../members/members.ts';
import type { Scan } from '../recovery/scan.ts';
import type { Survey } from '../recovery/survey.ts';
import type { SettledView } from './settled-entries.ts';

export interface FlushPorts {
  readonly members: Members;
  readonly scan: Pick<Scan, 'isUnderWay'>;
  readonly survey: Pick<Survey, 'hasFoundAll'>;
}

const isFailing = ({ failures, schedule }: MemberState): boolean => failures > 0 || schedule.isRefused;

const mayHaveEntries = ({ isKnown, isAbandoned, settled }: MemberState): boolean =>
  isAbandoned ? settled.count > 0 : !isKnown || settled.isFlushing;

export class Flush {
  readonly #ports: FlushPorts;
  /** Each recovery makes a member's settled entries anew, so those are flushed again. */
  #flushed = new WeakSet<SettledView>();
  /** The members that were not done at the last request; undefined for all. One that is done may be recovered anew. */
  #left: ReadonlySet<string> | undefined;

  constructor(ports: FlushPorts) {
    this.#ports = ports;
  }

  advance({ begun }: ArgsOf<'removeConfirmed'>): DataOf<'removeConfirmed'> {
    const { members, scan, survey } = this.#ports;
    const states = members.states.filter(({ key }) => !begun || (this.#left?.has(key) ?? true));
    if (!begun) this.#flushed = new WeakSet();
    for (const state of states) {
      if (!state.isKnown || this.#flushed.has(state.settled)) continue;
      this.#flushed.add(state.settled);
      state.settled.flush();
    }
    members.forRemoval.announce();
    const left = states.filter(mayHaveEntries);
    const failed = left.filter(isFailing).length;
    const isSearching = !survey.hasFoundAll || scan.isUnderWay;
    this.#left = isSearching ? undefined : new Set(left.map(({ key }) => key));
    return { more: isSearching || left.length > failed, failed };
  }
}
