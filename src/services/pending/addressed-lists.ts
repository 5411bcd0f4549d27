/**
 * Which entries of each member are addressed to it. Only its post says so, so each entry is read once, a page in each request.
 * A listener has a short list of its own, so that no backlog, the member's or another's, makes it cost more while it is idle.
 */
import { type Member, memberKey, memberOf } from '../../domain/names.ts';
import { HISTORY_MAX, NAMED_MAX } from '../../domain/wire/ops/limits.ts';
import { WAKING_HOPS } from '../../domain/wire/sessions.ts';
import type { InboxSeq } from '../ports.ts';
import { allAnswered } from '../silence.ts';
import { withoutConfirmed } from './confirmed.ts';
import type { PendingCache } from './pending-cache.ts';
import { type OwedPorts, stillPending } from './still-pending.ts';
import type { Summary } from './summary.ts';
import type { SummaryList } from './summary-list.ts';

type Ports = OwedPorts & { readonly pending: PendingCache };
type Filter = (summary: Summary) => boolean;
/** Pending posts, ascending, and whether a reader has had each. */
type Checked = { summaries: Summary[]; delivered: Map<InboxSeq, boolean> };

const wakes: Filter = ({ hops }) => hops < WAKING_HOPS;
const seqsOf = (summaries: readonly Summary[]): InboxSeq[] => summaries.map(({ at }) => at);

export class AddressedLists {
  readonly #ports: Ports;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** The next addressed posts above `after`. There are no others up to the sequence `upTo`. */
  async next(member: Member, after: InboxSeq, isWanted: Filter): Promise<Checked & { upTo: InboxSeq; more: boolean }> {
    const list = this.#ports.pending.addressed(memberKey(member));
    const wanted = (): Summary[] => list.summaries.filter((post) => post.at > after && isWanted(post));
    const isUnread = wanted().length >= NAMED_MAX || (await this.#extend(member, list));
    const all = wanted();
    const upTo = Math.max(after, (all[NAMED_MAX]?.at ?? list.readTo + 1) - 1);
    const checked = await this.#check(member, list, all.slice(0, NAMED_MAX));
    return { ...checked, upTo, more: isUnread || all.length > NAMED_MAX };
  }

  /** All such summaries of the backlog as far as it has been read; some may be confirmed. `more`: it was not read to its end. */
  async matching(member: Member, isWanted: Filter): Promise<{ summaries: Summary[]; more: boolean }> {
    const list = this.#ports.pending.addressed(memberKey(member));
    const more = await this.#extend(member, list);
    return { summaries: list.summaries.filter(isWanted), more };
  }

  /** The newest posts that can wake the member. Undefined while the backlog is not read to its end. */
  async newest(member: Member): Promise<Checked | undefined> {
    const list = this.#ports.pending.waking(memberKey(member));
    const more = await this.#extend(member, list);
    list.delete(seqsOf(list.summaries.filter((post) => !wakes(post)).slice(0, -HISTORY_MAX)));
    const { summaries, delivered } = await this.#check(member, list, list.summaries.filter(wakes));
    list.delete(seqsOf(summaries.slice(0, -HISTORY_MAX)));
    list.isCut ||= summaries.length > HISTORY_MAX;
    if (more) return undefined;
    // Only now is the backlog read anew, so that a single confirmation costs no search.
    if (!list.isCut || summaries.length >= HISTORY_MAX / 2)
      return { summaries: summaries.slice(-HISTORY_MAX), delivered };
    this.#ports.pending.listening.delete(memberKey(member));
    return undefined;
  }

  /** For each member that has a listener, the newest posts that wake nobody because of their hops. */
  beyondHops(): Promise<(Checked & { member: Member })[]> {
    return allAnswered(
      [...this.#ports.pending.listening].map(async ([key, list]) => {
        const [member, summaries] = [memberOf(key), list.summaries.filter((post) => !wakes(post))];
        return { member, ...(await this.#check(member, list, summaries)) };
      }),
    );
  }

  /** Reads one further page. Returns whether there are more. */
  async #extend(member: Member, list: SummaryList): Promise<boolean> {
    const range = { after: list.readTo, limit: NAMED_MAX };
    const reading = this.#ports.pending.loader.page({ member, state: 'pending' }, range, { withPrints: true });
    const page = await list.fill(reading, ({ items }) => items.filter(({ isAddressed }) => isAddressed));
    list.readTo = page.upTo;
    return page.more;
  }

  /** Returns those of these summaries that are pending, and drops those that can never be so again. */
  async #check(member: Member, list: SummaryList, summaries: readonly Summary[]): Promise<Checked> {
    const delivered = await stillPending(this.#ports, member, summaries, { withUnmarked: true });
    list.delete(seqsOf(summaries).filter((at) => !delivered.has(at)));
    const kept = summaries.filter(({ at }) => list.get(at) !== undefined);
    return { summaries: withoutConfirmed(this.#ports, memberKey(member), kept), delivered };
  }
}
