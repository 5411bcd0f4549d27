/**
 * Which members read now, and so how many bytes of copies each may have (docs/decisions/reader.md). The daemon never hears
 * a pull. Our client announces its reads; others take an empty pull for the end, so their agents are not bounded. The
 * membership rows keep which kind an agent's last client was.
 */
import { type Member, principalOf } from '../../../domain/names.ts';
import { isOpen } from '../../../domain/registry/interval.ts';
import { READING_MS } from '../../../domain/wire/rail.ts';
import type { MemberRow } from '../../../domain/wire/rows.ts';
import { memberRowKey } from '../../../domain/wire/subjects.ts';
import type { Clock, Rows } from '../../ports.ts';

/** Bytes of copies that a member may have while it is away. */
export const AWAY_BYTES: number = 1024 * 1024;
const WRITE_ATTEMPTS = 3;

interface Agent {
  /** Its open memberships. */
  readonly rows: Map<string, { channel: string; member: Member; isBounded: boolean }>;
  /** According to its last request; undefined if it has made none in this period. */
  isBounded?: boolean;
  /** How many more copies its reader takes, and until when. */
  wanted: number;
  until: number;
  announcedAt: number;
}

export interface ReaderDemandPorts {
  readonly rows: Rows;
  readonly clock: Clock;
  /** Bytes of copies that a member may have while it reads. Default: any number. */
  readonly readerBytes?: () => number;
  /** Called when a client of the agent has announced a read, or confirmed a copy. */
  readonly active?: (principal: string) => void;
}

/** `key` is `owner.actor.uid`. */
export const principalIn = (key: string): string => key.slice(0, key.lastIndexOf('.'));

export class ReaderDemand {
  readonly #ports: ReaderDemandPorts;
  readonly #agents = new Map<string, Agent>();

  constructor(ports: ReaderDemandPorts) {
    this.#ports = ports;
  }

  /** `row` undefined: it was removed. */
  applyRow(channel: string, member: Member, row: MemberRow | undefined): void {
    const key = memberRowKey(channel, member);
    if (row === undefined || !isOpen(row)) this.#agents.get(principalOf(member))?.rows.delete(key);
    else this.#of(principalOf(member)).rows.set(key, { channel, member, isBounded: row.bounded === true });
  }

  isBounded(principal: string): boolean {
    const agent = this.#agents.get(principal);
    if (agent === undefined) return false;
    return agent.isBounded ?? (agent.rows.size > 0 && [...agent.rows.values()].every(({ isBounded }) => isBounded));
  }

  /** The members that the principal's memberships name. */
  membersOf(principal: string): Member[] {
    return [...(this.#agents.get(principal)?.rows.values() ?? [])].map(({ member }) => member);
  }

  /** The channels of the principal's open memberships. */
  channelsOf(principal: string): string[] {
    return [...(this.#agents.get(principal)?.rows.values() ?? [])].map(({ channel }) => channel);
  }

  /**
   * Whether the member may have this many bytes of copies.
   * @param added How many of these copies are new.
   */
  allows(key: string, bytes: number, added: number): boolean {
    if (bytes <= AWAY_BYTES) return true;
    if (bytes > (this.#ports.readerBytes?.() ?? bytes)) return false;
    const principal = principalIn(key);
    if (!this.isBounded(principal)) return true;
    const { wanted, until } = this.#of(principal);
    return added <= wanted && this.#now() < until;
  }

  handedOff(key: string, copies: number): void {
    const agent = this.#agents.get(principalIn(key));
    if (agent !== undefined) agent.wanted = Math.max(0, agent.wanted - copies);
  }

  /** The agent's client has said that it takes this many more posts. */
  announce(principal: string, wanted: number): void {
    const now = this.#now();
    Object.assign(this.#of(principal), { wanted, until: now + READING_MS, announcedAt: now });
    this.#ports.active?.(principal);
  }

  /** A confirmation that no announcement went with is that of another client, which then reads. */
  confirmed(key: string): void {
    this.#ports.active?.(principalIn(key));
    const agent = this.#agents.get(principalIn(key));
    const now = this.#now();
    if (agent === undefined || now - agent.announcedAt < READING_MS / 2) return;
    agent.wanted = Number.POSITIVE_INFINITY;
    agent.until = now + READING_MS;
  }

  /** Notes the kind of the agent's last client. Returns whether its rows say otherwise. */
  noteClient(principal: string, isBounded: boolean): boolean {
    const agent = this.#of(principal);
    agent.isBounded = isBounded;
    return [...agent.rows.values()].some((row) => row.isBounded !== isBounded);
  }

  /** Writes the kind of the last client into the rows. What fails is repeated after the agent's next request. */
  async saveClientKind(principal: string): Promise<void> {
    const { rows } = this.#ports;
    for (const { channel, member } of [...this.#of(principal).rows.values()]) {
      for (let attempt = 0; attempt < WRITE_ATTEMPTS; attempt++) {
        const read = await rows.membership({ channel, member });
        const bounded = this.isBounded(principal);
        if (read.kind !== 'row' || (read.row.bounded === true) === bounded) break;
        const row = { ...read.row, bounded };
        if ((await rows.writeMembership({ channel, member, row, revision: read.revision })).kind !== 'conflict') break;
      }
    }
  }

  #of(principal: string): Agent {
    let agent = this.#agents.get(principal);
    if (agent === undefined) {
      agent = { rows: new Map(), wanted: 0, until: 0, announcedAt: Number.NEGATIVE_INFINITY };
      this.#agents.set(principal, agent);
    }
    return agent;
  }

  #now(): number {
    return this.#ports.clock.now().monotonicMs;
  }
}
