/**
 * Finds the agents whose posts have waited longest, for alerts and verdicts. Direct replies and notices do not count, since nobody
 * has to read them; a reply on a channel may be a worker's job. Telling them apart takes a read of each, so a look has a
 * budget: it remembers how far it got with each member, and begins with those that it has not seen for longest.
 */

import { directChannel, isDirectChannelOf, markOf } from '../../../domain/client/direct.ts';
import { type Member, memberOf, principalOf, readMember } from '../../../domain/names.ts';
import { WARN_AFTER_MS } from '../../../domain/verdict.ts';
import { messageSchema, readJson, shaped } from '../../../domain/wire/message.ts';
import { estimatePending, pendingPage } from '../../pending/confirmed.ts';
import type { HeldEntry } from '../../ports.ts';
import { withPosts } from '../../reader/hand-off/bodies.ts';
import { answered, orSilent } from '../../silence.ts';
import type { PeriodParts } from '../period-parts.ts';

type Ages = readonly { readonly agent: string; readonly ageMs: number }[];
type Tallies = readonly { readonly agent: string; readonly count: number }[];

/** An age is that of an agent's oldest such post. Lists of ages have the oldest first. */
export interface Waiting {
  readonly posts: Ages;
  /** Direct posts, of the agents that have no connected reader. */
  readonly unattended: Ages;
  /** Posts that a worker cannot settle; their age is that of the stall. */
  readonly stalled: Ages;
  /** How many posts each agent has, replies and notices included. Agents with none are left out. */
  readonly pending: Tallies;
  readonly parked: Tallies;
  readonly waitingJobs: Tallies;
}

/** For each list of a look. */
const BUDGET = { reads: 256, bytes: 8 * 1024 * 1024 } as const;
type Budget = { reads: number; bytes: number };
const PAGE = 256;

interface Place {
  readonly key: string;
  readonly member: Member;
  readonly channel: string | undefined;
  /** No entry up to this sequence counts. */
  after: number;
  /** The first one that does. */
  oldest: { readonly seq: number; readonly storedAt: number } | undefined;
  lookedAt: number;
  /** When a look last found the oldest post, or that there is none. By the wall clock. */
  knownAt: number;
}

const UNSEEN = { after: 0, oldest: undefined, lookedAt: Number.MIN_SAFE_INTEGER, knownAt: 0 } as const;

export class WaitingPosts {
  readonly #ports: PeriodParts;
  readonly #places = { posts: new Map<string, Place>(), unattended: new Map<string, Place>() };
  #looking: Promise<Waiting | undefined> | undefined;

  constructor(ports: PeriodParts) {
    this.#ports = ports;
  }

  look(): Promise<Waiting | undefined> {
    this.#looking ??= this.#look().finally(() => {
      this.#looking = undefined;
    });
    return this.#looking;
  }

  /**
   * The age of the oldest direct post of each of these members that has no reader. A member that had none is not read again
   * before a new one could be old enough for a warning.
   * @param known Whether a post that an earlier look has found is `checked` to be still pending.
   */
  async directAges(keys: readonly string[], known: 'checked' | 'remembered'): Promise<Map<string, number>> {
    const { wallMs } = this.#ports.clock.now();
    const kept = this.#places.unattended;
    for (const [key, { member }] of kept) if (!this.#isAway(member)) kept.delete(key);
    const places = keys.flatMap((key): Place[] => {
      const member = memberOf(key);
      return this.#isAway(member)
        ? [kept.get(key) ?? { key, member, channel: directChannel(member.actor), ...UNSEEN }]
        : [];
    });
    // Each member may need its first entry, and one page behind it.
    const budget: Budget = { ...BUDGET, reads: BUDGET.reads + 2 * places.length };
    const ages = new Map<string, number>();
    for (const place of places.sort((a, b) => a.lookedAt - b.lookedAt)) {
      kept.set(place.key, place);
      const isDue = Math.abs(wallMs - place.knownAt) >= WARN_AFTER_MS || (place.oldest && known === 'checked');
      if (isDue && !isSpent(budget)) await findOldest(this.#ports, place, budget);
      if (place.oldest) ages.set(place.key, Math.max(0, wallMs - place.oldest.storedAt));
    }
    return ages;
  }

  /** Whether a pending entry shows by itself that it is a post which `directAges` looks for. */
  isUnattended(member: Member, { entry, body, post }: HeldEntry): boolean {
    const isWholeDirect = body === undefined && isDirectChannelOf(entry?.channel, member.actor);
    return isWholeDirect && this.#isAway(member) && isNoReply(post);
  }

  /** Whether the member takes direct posts, and is known to have no reader. */
  #isAway(member: Member): boolean {
    const acl = this.#ports.index.acl(member);
    return acl?.kind === 'grant' && acl.direct === true && this.#ports.reports.readerCount(principalOf(member)) === 0;
  }

  async #look(): Promise<Waiting | undefined> {
    const { entries, reports } = this.#ports;
    const owed = await entries.counts({});
    if (owed.kind === 'silent') return undefined;
    const pending = talliesOf([...owed.counts].map(([key, n]) => [key, estimatePending(this.#ports, [key], n)]));
    const parked = talliesOf([...(owed.parked ?? [])]);
    const waitingJobs = talliesOf([...(owed.waiting ?? [])]);
    const behind = [...owed.counts.keys()].flatMap((key) => {
      const member = readMember(key);
      return member === undefined ? [] : [{ key, member, channel: undefined }];
    });
    const away = behind.flatMap(({ key, member }) =>
      this.#isAway(member) ? [{ key, member, channel: directChannel(member.actor) }] : [],
    );
    const [posts, unattended] = await Promise.all([this.#ages('posts', behind), this.#ages('unattended', away)]);
    const stalled = reports.stalled().map(({ agent, ms }) => ({ agent, ageMs: ms }));
    return posts && unattended && { posts, unattended, stalled, pending, parked, waitingJobs };
  }

  async #ages(
    list: 'posts' | 'unattended',
    members: Pick<Place, 'key' | 'member' | 'channel'>[],
  ): Promise<Ages | undefined> {
    const places = members.map((each) => this.#places[list].get(each.key) ?? { ...each, ...UNSEEN });
    this.#places[list] = new Map(places.map((place) => [place.key, place]));
    const budget: Budget = { ...BUDGET };
    for (const place of places.sort((a, b) => a.lookedAt - b.lookedAt)) {
      if (isSpent(budget)) break;
      if ((await orSilent(findOldest(this.#ports, place, budget))) === 'silent') return undefined;
    }
    const { wallMs } = this.#ports.clock.now();
    return places
      .flatMap(({ member, oldest }) =>
        oldest ? [{ agent: principalOf(member), ageMs: Math.max(0, wallMs - oldest.storedAt) }] : [],
      )
      .sort((a, b) => b.ageMs - a.ageMs);
  }
}

const talliesOf = (counts: readonly [key: string, count: number][]): Tallies =>
  counts.flatMap(([key, count]) => {
    const member = readMember(key);
    return member === undefined || count === 0 ? [] : [{ agent: principalOf(member), count }];
  });

const isSpent = ({ reads, bytes }: Budget): boolean => reads <= 0 || bytes <= 0;

function isNoReply(post: Uint8Array): boolean {
  const message = shaped(messageSchema, readJson(post));
  return message === undefined || markOf(message)?.reply !== true;
}

/** Moves the place on to the member's oldest post that counts, as far as the budget goes. */
async function findOldest(ports: PeriodParts, place: Place, budget: Budget): Promise<void> {
  const { member, channel } = place;
  const [known, { wallMs, monotonicMs }] = [place.oldest?.seq, ports.clock.now()];
  place.lookedAt = monotonicMs;
  for (let limit = 1, more = true; more && !isSpent(budget); limit = PAGE) {
    const page = await pendingPage(ports, { member, channel, after: place.after, limit });
    // Only after the read, because another look may use the place meanwhile.
    Object.assign(place, { oldest: undefined, knownAt: 0 });
    budget.reads--;
    budget.bytes -= page.read.reduce((sum, { post }) => sum + post.length, 0);
    for (const held of page.entries) {
      let counts = held.entry !== undefined;
      if (counts && held.seq !== known && isDirectChannelOf(held.entry?.channel, member.actor)) {
        if (held.body !== undefined) {
          if (isSpent(budget)) return;
          budget.reads--;
          budget.bytes -= held.body.bytes;
        }
        const whole = answered(await withPosts(ports, [held]));
        counts = isNoReply(whole.entries[0]?.post ?? held.post);
      }
      if (counts) {
        Object.assign(place, { oldest: { seq: held.seq, storedAt: held.storedAt }, knownAt: wallMs });
        return;
      }
      place.after = held.seq;
    }
    place.after = page.read.at(-1)?.seq ?? place.after;
    more = page.more;
    if (!more) place.knownAt = wallMs;
  }
}
