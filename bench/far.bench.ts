/**
 * An agent far from the broker: how many round trips its work takes, beside BullMQ and plain JetStream. A proxy on loopback
 * delays the agent's connection, and senders are near. A figure is a time divided by the round trip, so local work counts too.
 * Each part is one round trip time. Figures are medians.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Place } from './ask/systems.ts';
import type { Bench } from './bench.ts';
import { Distance } from './far/distance.ts';
import { farBullmq, farJetStream, farPlane3 } from './far/systems.ts';

const PARTS = ['200ms', '60ms'];
const SYSTEMS = { plane3: farPlane3, bullmq: farBullmq, jetstream: farJetStream };

export const bench: Bench = {
  parts: PARTS,
  takesCheckout: true,
  async run(asked) {
    const figures: Record<string, Record<string, object>> = {};
    for (const part of asked.parts.length > 0 ? asked.parts : PARTS) {
      figures[part] = {};
      for (const [name, measure] of Object.entries(SYSTEMS)) {
        asked.say(`${name} at ${part}`);
        const place: Place = { folder: mkdtempSync(join(tmpdir(), 'plane3-far-')), ends: [] };
        try {
          figures[part][name] = await measure(place, new Distance(place, Number.parseInt(part, 10)), asked);
        } finally {
          for (const end of place.ends.reverse()) await end();
          rmSync(place.folder, { recursive: true, force: true });
        }
      }
    }
    return figures;
  },
};
