/**
 * Rules of the sweep: who is connected to our accounts according to the broker, and what follows from that.
 *
 *   - A scan is complete only if all known servers answered (`known-servers.ts`), at least one did, and each sent all
 *     its pages.
 *   - Pages overlap, because connections that end between two pages shift the others. If a page does not reach back to
 *     the previous one, the scan is incomplete.
 *   - A principal counts as `gone` only after a complete scan of both accounts that was made after the last kick.
 *   - Connections are kicked if they were found up to the first complete scan. Later ones are reported but not kicked,
 *     because they may use a new credential.
 */
import { z } from 'zod';
import { readUserClaims } from '../auth/claims.ts';
import type { EvictionResult } from '../wire/ops/admin.ts';
import { type ServerIdentity, silenceOf } from './known-servers.ts';

export const sweepNumbers = {
  /** Most connections in one page; this is also the broker's own limit. */
  pageSize: 1_024,
  /** How many connections a page repeats from the previous one. */
  overlap: 64,
  mostPages: 64,
  /** How long to wait for further servers after an answer … */
  settleMs: 250,
  /** … and at most for one page. */
  capMs: 2_000,
  kicksAtOnce: 16,
  /** Most rounds of kicks; each is followed by a scan. */
  rounds: 3,
} as const;
export type SweepNumbers = { readonly [K in keyof typeof sweepNumbers]: number };

export interface LiveConnection {
  readonly server: string;
  readonly cid: number;
  /** User nkey of its credential. */
  readonly user: string;
  /** `owner.actor` that its credential was issued to. */
  readonly principal: string;
}

export const connectionKey = ({ server, cid }: Pick<LiveConnection, 'server' | 'cid'>): string => `${server}/${cid}`;

const connectionSchema = z.object({
  cid: z.int().min(1),
  kind: z.string().optional(),
  authorized_user: z.string().optional(),
  jwt: z.string().optional(),
  subscriptions_list: z.array(z.string()).optional(),
});

const LEAF =
  'is a leaf link, through which the users of another broker can read and forge posts; remove it from "leafnodes" in the configuration of that server';

const answerSchema = z.object({
  server: z.looseObject({ id: z.string().min(1), name: z.string().optional(), host: z.string().optional() }),
  data: z.object({
    offset: z.int().min(0),
    total: z.int().min(0),
    connections: z.array(connectionSchema).nullish(),
  }),
});

/** How much of its connections a server has reported. */
interface ServerProgress extends ServerIdentity {
  readonly upTo: number;
  readonly total: number;
  readonly lastCid: number;
}

export type ScanResult<T = LiveConnection> =
  | { readonly kind: 'complete'; readonly connections: readonly T[] }
  /** Connections that were seen exist; those that were not seen may exist too. */
  | { readonly kind: 'incomplete'; readonly why: string; readonly connections: readonly T[] };

/** What a scan reads from each connection. */
export interface ScanOf<T> {
  readonly subscriptions: boolean;
  /** Undefined if the connection lacks the information. */
  read(connection: z.infer<typeof connectionSchema>, server: string): T | undefined;
}

const whose: ScanOf<LiveConnection> = {
  subscriptions: false,
  read: ({ cid, authorized_user: user, jwt }, server) => {
    const principal = jwt === undefined ? undefined : readUserClaims(jwt)?.name;
    return user === undefined || principal === undefined ? undefined : { server, cid, user, principal };
  },
};

/** Servers that must answer: those that the broker reported, and those that answered before. */
export type Awaited = Pick<Parameters<typeof silenceOf>[0], 'urls' | 'expected'>;

/** One scan of an account, page by page. All servers are asked for the same page at a time. */
export class AccountScan<T> {
  readonly #numbers: Pick<SweepNumbers, 'pageSize' | 'overlap' | 'mostPages'>;
  readonly #awaited: Awaited;
  readonly #of: ScanOf<T>;
  readonly #progress = new Map<string, ServerProgress>();
  readonly #seen = new Map<string, T>();
  /** Servers that have answered for the current page. */
  #answered = new Set<string>();
  #page = 0;
  #fault: string | undefined;

  constructor(numbers: Pick<SweepNumbers, 'pageSize' | 'overlap' | 'mostPages'>, awaited: Awaited, of: ScanOf<T>) {
    this.#numbers = numbers;
    this.#awaited = awaited;
    this.#of = of;
  }

  /** A scan for the principals of all connections. */
  static ofPrincipals(
    numbers: Pick<SweepNumbers, 'pageSize' | 'overlap' | 'mostPages'>,
    awaited: Awaited,
  ): AccountScan<LiveConnection> {
    return new AccountScan(numbers, awaited, whose);
  }

  /** Body of the request for the current page. */
  question(): { auth: true; subscriptions: boolean; offset: number; limit: number } {
    return { auth: true, subscriptions: this.#of.subscriptions, offset: this.#offset, limit: this.#numbers.pageSize };
  }

  get #offset(): number {
    return this.#page * (this.#numbers.pageSize - this.#numbers.overlap);
  }

  /** Handles the parsed answer of one server. */
  take(answer: unknown): void {
    const parsed = answerSchema.safeParse(answer);
    if (!parsed.success) return this.fail('an answer of the broker cannot be read');
    const { server, data } = parsed.data;
    const before = this.#progress.get(server.id);
    if (this.#page > 0 && before === undefined) return this.fail(`server ${server.id} answered too late`);
    if (this.#answered.has(server.id) || (before !== undefined && isDone(before))) return;
    if (data.offset !== this.#offset) return this.fail(`server ${server.id} answered for another page`);
    this.#answered.add(server.id);
    const connections = data.connections ?? [];
    const [first] = connections;
    const last = connections.at(-1);
    if (connections.length === 0 && data.total > data.offset) {
      return this.fail(`server ${server.id} left a page empty`);
    }
    if (before !== undefined && (first === undefined || first.cid > before.lastCid)) {
      return this.fail(`connections came and went on server ${server.id} between two pages`);
    }
    for (const connection of connections) {
      const { cid, kind } = connection;
      const read = this.#of.read(connection, server.id);
      if (read === undefined) {
        const fault = kind === 'Leafnode' ? LEAF : 'does not say whose it is';
        return this.fail(`connection ${cid} of server ${server.id} ${fault}`);
      }
      this.#seen.set(connectionKey({ server: server.id, cid }), read);
    }
    this.#progress.set(server.id, {
      id: server.id,
      name: server.name ?? server.id,
      host: server.host,
      upTo: data.offset + connections.length,
      total: data.total,
      lastCid: last?.cid ?? before?.lastCid ?? 0,
    });
  }

  fail(why: string): void {
    this.#fault ??= why;
  }

  /** Servers that have answered. */
  get heard(): readonly ServerIdentity[] {
    return [...this.#progress.values()];
  }

  /** Why known servers are still missing; undefined if all have answered. */
  get silence(): string | undefined {
    return silenceOf({ ...this.#awaited, heard: this.heard });
  }

  /** Whether every server that still owes this page has answered. */
  get isSettled(): boolean {
    return (
      this.#fault !== undefined ||
      (this.#page > 0 && [...this.#progress].every(([id, told]) => this.#answered.has(id) || isDone(told)))
    );
  }

  /** Ends the page. Returns whether there is another one to request. */
  turn(): boolean {
    if (this.#progress.size === 0) this.fail('no server answered');
    const { silence } = this;
    if (silence !== undefined) this.fail(silence);
    const late = [...this.#progress].filter(([id, told]) => !isDone(told) && !this.#answered.has(id));
    if (late.length > 0) this.fail(`server ${late.map(([id]) => id).join(', ')} still owes a page`);
    if (this.#fault !== undefined || [...this.#progress.values()].every(isDone)) return false;
    this.#page += 1;
    this.#answered = new Set();
    if (this.#page < this.#numbers.mostPages) return true;
    this.fail(`more than ${this.#numbers.mostPages} pages of connections`);
    return false;
  }

  result(): ScanResult<T> {
    const connections = [...this.#seen.values()];
    return this.#fault === undefined
      ? { kind: 'complete', connections }
      : { kind: 'incomplete', why: this.#fault, connections };
  }
}

const isDone = ({ upTo, total }: ServerProgress): boolean => upTo >= total;

/** The scans of several accounts as one, which is complete only if each of them is. */
export const mergeScans = (scans: readonly ScanResult[]): ScanResult => ({
  ...(scans.find(({ kind }) => kind === 'incomplete') ?? { kind: 'complete' }),
  connections: scans.flatMap(({ connections }) => connections),
});

/** Connections of these principals. */
export const connectionsOf = (scan: ScanResult, principals: ReadonlySet<string>): LiveConnection[] =>
  scan.connections.filter(({ principal }) => principals.has(principal));

export interface SweepOutcome {
  /** Scan made after the last kick. */
  readonly last: ScanResult;
  /** Principals of the connections that the broker says it closed, one for each connection. */
  readonly kicked: readonly string[];
  /** Problem with a kick. */
  readonly note?: string;
}

/** Result for each principal, in the order of the request. */
export function evictionResults(principals: readonly string[], outcome: SweepOutcome): EvictionResult[] {
  const { last, kicked } = outcome;
  const count = (names: readonly string[], name: string) => names.filter((each) => each === name).length;
  const there = last.connections.map(({ principal }) => principal);
  return principals.map((principal) => {
    const remaining = count(there, principal);
    const scanComplete = last.kind === 'complete';
    const verifiedGone = scanComplete && remaining === 0;
    const note = last.kind === 'incomplete' ? last.why : remaining > 0 ? outcome.note : undefined;
    return {
      principal,
      kicked: count(kicked, principal),
      remaining,
      verifiedGone,
      scanComplete,
      ...(note === undefined ? {} : { note }),
    };
  });
}

/** `gone` requires a complete scan; a principal that was seen is `live` in any case. */
export function livenessIn(
  scan: ScanResult,
  principal: string,
): { liveness: 'live' | 'gone' | 'unknown'; note?: string } {
  if (connectionsOf(scan, new Set([principal])).length > 0) return { liveness: 'live' };
  return scan.kind === 'complete' ? { liveness: 'gone' } : { liveness: 'unknown', note: scan.why };
}
