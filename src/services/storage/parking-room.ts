/** Whether the store has room for a park or a retry. The broker limits only CHAT, and neither is written there. */
import { sizeText } from '../../domain/sizes.ts';
import type { RoomNotice } from '../../domain/storage/room.ts';
import type { Fit } from '../../domain/wire/parked.ts';
import type { StoreSize } from './store-size.ts';

const refusalOf = ({ by }: RoomNotice, bytes: number): string => {
  const limit = by === 'disk' ? "the reserve of the broker's disk" : '--max-store';
  return `${limit} leaves no room for another ${sizeText(bytes)}; "cotal usage" shows what fills the store`;
};

export class ParkingRoom {
  readonly #read: (() => Promise<StoreSize>) | undefined;
  /** Bytes of the parks in progress, which a measurement may miss. */
  #parking = 0;

  /** Without `read` there is no limit. */
  constructor(read?: () => Promise<StoreSize>) {
    this.#read = read;
  }

  /** A park leaves the room that is kept for the next post, so that it never is what makes the store refuse one. */
  async forPark<T>(bytes: number, park: (fit: Fit) => Promise<T>): Promise<T> {
    this.#parking += bytes;
    const added = this.#parking;
    try {
      return await park(await this.#fit(bytes, ({ capacity }, used) => used + added <= capacity));
    } finally {
      this.#parking -= bytes;
    }
  }

  /** A retry adds only a copy, and is how parked posts leave the store. It fits if a post of its size does. */
  forRetry(bytes: number): Promise<Fit> {
    return this.#fit(bytes, ({ largest }) => bytes <= largest);
  }

  async #fit(bytes: number, fits: (notice: RoomNotice, used: number) => boolean): Promise<Fit> {
    if (this.#read === undefined) return { kind: 'measured' };
    const size = await this.#read().catch(() => undefined);
    if (size === undefined) return { kind: 'silent' };
    const { notice } = size;
    const { history, pending, copies } = size.bytes;
    if (notice === undefined || fits(notice, history + pending + copies)) return { kind: 'measured' };
    return { kind: 'measured', refusal: refusalOf(notice, bytes) };
  }
}
