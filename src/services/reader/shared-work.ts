/**
 * The work of the shared lane. It borrows the states of members that are up to date, and does a lane's work on all of them
 * side by side, so that their reads and writes share requests (docs/decisions/shared-lane.md).
 */
import { BATCH_BYTES } from '../../domain/wire/batches.ts';
import type { Stoppable } from '../ports.ts';
import type { Inventory } from './inventory.ts';
import type { LaneStates } from './lane-states.ts';
import type { LaneWork } from './lane-work.ts';
import type { Withdrawals } from './withdrawals.ts';

export interface SharedPorts {
  readonly laneStates: LaneStates;
  readonly lanes: Pick<LaneWork, 'authorize' | 'handOff' | 'markHandedOff' | 'isUpToDate'>;
  readonly withdrawals: Pick<Withdrawals, 'removeSettled'>;
  readonly inventory: Pick<Inventory, 'take'>;
  readonly batchSize: number;
}

type Due = 'entries.arrived' | 'copies.confirmed';

/** A member of the present step. `hasSettled`: the step has refused entries, or met early confirmations. */
interface StepMember {
  readonly key: string;
  hasCopies: boolean;
  hasMore: boolean;
  hasSettled: boolean;
}

export class SharedWork {
  readonly #ports: SharedPorts;
  readonly #due = { 'entries.arrived': new Set<string>(), 'copies.confirmed': new Set<string>() };
  #step: StepMember[] = [];
  #listener: ((due: Due) => void) | undefined;

  constructor(ports: SharedPorts) {
    this.#ports = ports;
  }

  subscribe(listener: (due: Due) => void): Stoppable {
    this.#listener = listener;
    return {
      stop: async () => {
        this.#listener = undefined;
      },
    };
  }

  /** Whether the shared lane serves this member now. */
  serves(key: string): boolean {
    const { laneStates, lanes } = this.#ports;
    return this.#listener !== undefined && lanes.isUpToDate(key, laneStates.resting(key));
  }

  /** Takes those of the members that it serves. Returns the others, who need a lane. */
  take(due: Due, keys: readonly string[]): string[] {
    const others: string[] = [];
    for (const key of keys) {
      if (this.serves(key)) this.#due[due].add(key);
      else others.push(key);
    }
    if (others.length < keys.length) this.#listener?.(due);
    return others;
  }

  async authorize(waiting: number) {
    const { laneStates, lanes, batchSize } = this.#ports;
    const due = this.#due['entries.arrived'];
    const behind: string[] = [];
    let [copies, bytes] = [0, 0];
    for (const key of due) {
      const upcoming = this.serves(key) ? laneStates.resting(key)?.upcoming : undefined;
      copies += upcoming?.size ?? 0;
      bytes += upcoming?.bytes ?? 0;
      if (this.#step.length > 0 && (copies > batchSize || bytes > BATCH_BYTES)) break;
      due.delete(key);
      if (upcoming === undefined || !this.#borrow(key)) behind.push(key);
      else this.#step.push({ key, hasCopies: false, hasMore: false, hasSettled: false });
    }
    const handled = due.size > 0 ? 0 : waiting;
    await this.#each(behind, async (member) => {
      const fact = await lanes.authorize(member.key, 1);
      if (fact.type === 'batch.empty') return 'done';
      if (fact.type !== 'batch.authorized') return 'failed';
      Object.assign(member, { hasCopies: fact.release > 0, hasMore: fact.met === 0, hasSettled: fact.refuse > 0 });
      return 'next';
    });
    return { type: 'batches.authorized', count: this.#step.length, met: handled, behind } as const;
  }

  async handOff() {
    const behind: string[] = [];
    await this.#each(behind, async (member) => {
      if (!member.hasCopies) return 'next';
      const fact = await this.#ports.lanes.handOff(member.key);
      if (fact.type !== 'copies.stored') return 'failed';
      member.hasSettled ||= fact.confirmed > 0;
      return 'next';
    });
    return { type: 'copies.stored', behind } as const;
  }

  async mark() {
    const behind: string[] = [];
    const settled = this.#step.filter(({ hasSettled }) => hasSettled).map(({ key }) => key);
    await this.#each(behind, async ({ key, hasMore }) => {
      if ((await this.#ports.lanes.markHandedOff(key)).type !== 'mark.stored') return 'failed';
      if (hasMore || !this.serves(key)) behind.push(key);
      return 'done';
    });
    return { type: 'marks.stored', behind: behind.concat(this.take('copies.confirmed', settled)) } as const;
  }

  async remove(handled: number) {
    const { laneStates, withdrawals } = this.#ports;
    const keys = [...this.#due['copies.confirmed']];
    this.#due['copies.confirmed'].clear();
    const behind: string[] = [];
    const owed: string[] = [];
    const removals = keys.map(async (key) => {
      if (!this.serves(key) || !this.#borrow(key)) return void behind.push(key);
      const { type } = await withdrawals.removeSettled(key, 0);
      if (type === 'broker.silent') laneStates.invalidate(key);
      if (type === 'removal.failed') laneStates.of(key).isRemovalRefused = true;
      laneStates.giveBack(key);
      if (type !== 'entries.removed') behind.push(key);
      // The writer does not report a member whose window is full.
      else if (laneStates.resting(key)?.upcoming.size !== 0) owed.push(key);
    });
    await Promise.all(removals);
    return {
      type: 'entries.removed',
      met: handled,
      behind: behind.concat(this.take('entries.arrived', owed)),
    } as const;
  }

  /** As a lane does, it takes the member's slice of an inventory first, because it is about to change the stores. */
  #borrow(key: string): boolean {
    if (!this.#ports.laneStates.borrow(key)) return false;
    this.#ports.inventory.take(key);
    return true;
  }

  /** Does the work for every member of the step. After a failure it is unknown what is stored: a lane has to find out. */
  async #each(behind: string[], work: (member: StepMember) => Promise<'next' | 'done' | 'failed'>): Promise<void> {
    const { laneStates } = this.#ports;
    const outcomes = await Promise.all(this.#step.map(work));
    this.#step = this.#step.filter(({ key }, i) => {
      if (outcomes[i] === 'next') return true;
      if (outcomes[i] === 'failed') {
        laneStates.invalidate(key);
        behind.push(key);
      }
      laneStates.giveBack(key);
      return false;
    });
  }
}
