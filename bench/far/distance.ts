/** Puts a server on loopback at a distance, and measures times in its round trips. */
import { setTimeout as pause } from 'node:timers/promises';
import { PoorLine } from '../../test/support/poor-line.ts';
import type { Place } from '../ask/systems.ts';
import { median, rounded } from '../figures.ts';

export class Distance {
  readonly #place: Place;
  readonly #roundTripMs: number;

  constructor(place: Place, roundTripMs: number) {
    this.#place = place;
    this.#roundTripMs = roundTripMs;
  }

  /** The address of a proxy that delays each direction by half a round trip. */
  async to(url: string): Promise<URL> {
    const line = await PoorLine.to(url);
    line.delayMs = this.#roundTripMs / 2;
    this.#place.ends.push(async () => line.close());
    return new URL(line.url);
  }

  /** The round trips that the work takes for each of its items. */
  async trips(items: number, work: () => Promise<unknown>): Promise<number> {
    const began = performance.now();
    await work();
    return rounded((performance.now() - began) / this.#roundTripMs / items);
  }

  /** The median of several turns. Before each, the far agent gets time to become idle. */
  async medianOf(turns: number, measure: () => Promise<number>): Promise<number> {
    const figures: number[] = [];
    while (figures.length < turns) {
      await pause(4 * this.#roundTripMs);
      figures.push(await measure());
    }
    return median(figures);
  }
}
