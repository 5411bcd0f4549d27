/**
 * Rules for verified evictions: what an answer of the daemon proves, and the cursor that records it. An answer counts
 * only if it lists the same principals in the same order.
 */
import { z } from 'zod';
import { principalSchema } from '../names.ts';
import { shaped } from '../wire/message.ts';
import { adminOps, type EvictionResult } from '../wire/ops/admin.ts';

/** Key of the cursor for one instance of an endpoint. */
export const cursorKey = (endpoint: string, instance: string): string => `eprepair.${endpoint}.${instance}`;

/** Stands for the endpoint if the family is the credentials of one lifecycle; the instance is its uid then. */
export const AGENT_FAMILY = 'agent';

const sortedUnique = (names: readonly string[]): boolean =>
  names.every((name, at) => at === 0 || (names[at - 1] ?? '') < name);

/** How many verified holders a cursor lists after the first unverified one. Any others are verified again. */
const MAX_VERIFIED_AHEAD = 1_024;

/**
 * The cursor of one freeze: all holders up to `through`, in sorted order, are verified gone. Its size does not grow
 * with the number of holders, so the broker always accepts it. `freezeToken` is the revision of the frozen gate and
 * identifies the freeze.
 */
export const cursorSchema = z
  .looseObject({
    v: z.literal(2),
    opId: z.string().min(1),
    freezeToken: z.string().min(1),
    /** The last of these holders; empty if there is none. */
    through: z.union([principalSchema, z.literal('')]),
    count: z.int().min(0),
    /** Digest of exactly these holders, to notice if the set has changed. */
    digest: z.string(),
    /** Holders after `through` that are also verified gone. */
    beyond: z.array(principalSchema).max(MAX_VERIFIED_AHEAD).refine(sortedUnique, 'not sorted, or not unique'),
  })
  .refine(({ through, count }) => (through === '') === (count === 0), 'through and count contradict each other')
  .refine(({ through, beyond }) => beyond.every((name) => name > through), 'beyond is not beyond');
export type RepairCursor = z.infer<typeof cursorSchema>;

/** Extends the digest of a sequence of names by the next name. */
export type Link = (digest: string, name: string) => string;

/** Progress of an eviction; `holders` are sorted. */
export interface EvictionProgress {
  readonly holders: readonly string[];
  readonly cursor: RepairCursor;
}

/** Continues an eviction from its cursor. Starts with the first holder if the set of verified holders has changed. */
export function resumeProgress(
  of: { opId: string; freezeToken: string; holders: readonly string[]; cursor?: RepairCursor | undefined },
  link: Link,
): EvictionProgress {
  const { opId, freezeToken, holders, cursor } = of;
  const start: RepairCursor = { v: 2, opId, freezeToken, through: '', count: 0, digest: '', beyond: [] };
  if (cursor === undefined) return { holders, cursor: start };
  const verified = holders.filter((name) => name <= cursor.through);
  const isSame = verified.length === cursor.count && verified.reduce(link, '') === cursor.digest;
  if (isSame) return { holders, cursor };
  const known = new Set(holders);
  return { holders, cursor: { ...start, beyond: cursor.beyond.filter((name) => known.has(name)) } };
}

/** Records that these holders are verified gone too. */
export function withVerified(
  { holders, cursor }: EvictionProgress,
  names: readonly string[],
  link: Link,
): EvictionProgress {
  const gone = new Set([...cursor.beyond, ...names]);
  let { count, digest, through } = cursor;
  for (let next = holders[count]; next !== undefined && gone.delete(next); next = holders[count]) {
    count++;
    digest = link(digest, next);
    through = next;
  }
  const beyond = holderSet(gone).slice(0, MAX_VERIFIED_AHEAD);
  return { holders, cursor: { ...cursor, through, count, digest, beyond } };
}

/** Holders sorted and without duplicates, as cursor and requests need them. */
export const holderSet = (names: Iterable<string>): string[] => [...new Set(names)].sort();

/** Holders that are not verified yet. */
export const remainingOf = ({ holders, cursor }: EvictionProgress): string[] => {
  const beyond = new Set(cursor.beyond);
  return holders.slice(cursor.count).filter((holder) => !beyond.has(holder));
};

/** Key of what a gate repair found out about the family of an endpoint's instance. Added by plane3. */
export const clearedKey = (endpoint: string, instance: string): string => `epclear.${endpoint}.${instance}`;

/**
 * All holders whose ledger rows were marked as revoked up to this revision were verified gone afterwards, so none of
 * them has a credential that the broker accepts. A repair stores this for the next registration, so that an interrupted
 * restart can continue.
 */
export const clearedSchema = z.looseObject({ v: z.literal(1), upTo: z.int().min(1) });

export interface EvictionJudgement {
  /** Holders that this answer proves gone. */
  readonly verified: readonly string[];
  /** Why some are not proved gone; absent if all are. */
  readonly why?: string;
}

/** What an answer proves about the requested holders. An answer in another format proves nothing. */
export function readEviction(asked: readonly string[], answer: unknown): EvictionJudgement {
  const data = shaped(adminOps.evictPrincipals.data, answer);
  return data === undefined
    ? { verified: [], why: 'the answer to evictPrincipals has another shape' }
    : judgeEviction(asked, data.results);
}

function judgeEviction(asked: readonly string[], results: readonly EvictionResult[]): EvictionJudgement {
  if (results.length !== asked.length) {
    return { verified: [], why: `${asked.length} principals were asked for, ${results.length} were answered` };
  }
  const strange = results.findIndex(({ principal }, at) => principal !== asked[at]);
  if (strange >= 0)
    return { verified: [], why: `${asked[strange]} was asked for, ${results[strange]?.principal} was answered` };
  const proved = results.filter((result) => result.verifiedGone && result.scanComplete && result.remaining === 0);
  const verified = proved.map(({ principal }) => principal);
  const contrary = results.find((result) => result.verifiedGone && !proved.includes(result));
  if (contrary !== undefined) {
    return { verified: [], why: `the answer contradicts itself about ${contrary.principal}` };
  }
  const left = results.find(({ verifiedGone }) => !verifiedGone);
  if (left === undefined) return { verified };
  const { principal, remaining, scanComplete, note } = left;
  const words = scanComplete ? `${remaining} of its connections are there` : 'the sweep was incomplete';
  const others = results.length - verified.length - 1;
  return {
    verified,
    why: `${principal} is not verified gone${others > 0 ? ` (nor are ${others} more)` : ''}: ${words}${note === undefined ? '' : `; ${note}`}`,
  };
}
