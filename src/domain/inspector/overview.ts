/** What the overview page of the inspector is told. */
import type { Judged } from '../verdict.ts';

export interface Overview {
  /** Milliseconds since the epoch, as is `credentialExpiresAt`. */
  readonly at: number;
  /** The options with which a command finds this mesh from any directory. */
  readonly place: string;
  readonly ready: boolean;
  /** The daemon waits for a lease that another one holds. */
  readonly standsBy: boolean;
  readonly why: string | undefined;
  /** Counted since the process started. */
  readonly posts: number;
  readonly confirmations: number;
  readonly credentialExpiresAt: number | undefined;
  /** The daemon and the machines that it depends on, as far as they run. */
  readonly machines: Readonly<
    Record<string, { readonly session: string; readonly states: string[]; readonly tags: string[] }>
  >;
}

/** Whose turn it is to work for a member (`member-state.ts`). */
export type MemberPhase = 'unknown' | 'idle' | 'held' | 'due' | 'step' | 'queued' | 'lane';

export type MemberBacklog = Judged & {
  readonly channels: readonly string[];
  readonly phase: MemberPhase;
};

/** The members that stand worst. Only `matching` and `members` depend on the search. */
export interface Ranking {
  readonly kind: 'read';
  readonly entries: number;
  readonly total: number;
  readonly behind: number;
  /** The jobs of all members that wait for an answer. */
  readonly waitingJobs: number;
  readonly needLook: number;
  /** Some members that were not read may need a look too. */
  readonly mayBeMore: boolean;
  readonly matching: number;
  readonly members: readonly MemberBacklog[];
}
export type RankingAnswer = Ranking | { readonly kind: 'unknown'; readonly why: string };

/** `level` is undefined without a limit. */
export interface StoreRoom {
  readonly level: 'ok' | 'low' | 'full' | undefined;
  readonly words: string;
  /** Which posts are refused, and the whole finding in the words of `status`. */
  readonly refusal?: { readonly what: string; readonly why: string };
}
