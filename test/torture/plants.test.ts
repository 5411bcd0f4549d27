/** Daemons that are wrong on purpose, in real runs: the checker convicts each of them, and finds nothing where none is planted. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Durability } from '../../src/services/local/broker-config.ts';
import { type Plant, plantFile } from '../../src/torture/plants.ts';
import { run } from '../../src/torture/run.ts';
import type { Script, Step } from '../../src/torture/schedule.ts';

const posts = (from: number, to: number, everyMs: number): Step[] =>
  Array.from({ length: Math.ceil((to - from) / everyMs) }, (_, n) => ({
    at: from + n * everyMs,
    do: 'post',
    agent: 'agent0',
    channel: 'ops',
    id: `p${from}.${n}`,
    mentions: [],
  }));

async function verdictOf(steps: Step[], plant?: Plant, durability: Durability = 'strict') {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-torture-'));
  const joined: Step[] = ['agent0', 'agent1'].map((agent) => ({ at: 0, do: 'join', agent, channel: 'ops' }));
  const all = [...joined, ...steps].sort((a, b) => a.at - b.at);
  const script: Script = { version: 1, found: '', seed: 1, agents: 2, servers: 1, steps: all };
  const planted = plant === undefined ? [] : [plantFile(plant)];
  const drainMs = (plant === undefined || plant === 'surfaces-live-first') && durability === 'strict' ? 120_000 : 4_000;
  const { verdict } = await run({ script, folder, planted, durability, drainMs });
  rmSync(folder, { recursive: true, force: true });
  return verdict;
}

/** Times of steps are milliseconds after the start; a lease lives six seconds. Who is killed has joined long before. */
const scenes = {
  'forgets-the-fence': [
    // Without ids nothing else would keep the copies of two daemons apart.
    ...posts(1_500, 14_500, 50).map((step) => ({ ...step, id: '' })),
    { at: 3_800, do: 'freeze', target: 'serving', forMs: 11_000 } as const,
  ],
  'acks-before-confirm': [
    ...posts(4_500, 8_000, 100),
    { at: 5_000, do: 'kill', target: 'agent1', forMs: 2_000 } as const,
  ],
  'acks-before-stored': [
    // Nobody sees them live.
    { at: 4_000, do: 'kill', target: 'agent1', forMs: 5_000 },
    ...posts(5_000, 6_500, 50),
    { at: 6_400, do: 'kill', target: 'serving', forMs: 200 },
  ],
  'ignores-the-leave': [
    ...posts(1_500, 14_000, 100),
    // Only an answered leave counts, and on a busy machine one may time out.
    ...[4_000, 7_000, 10_000].flatMap((at): Step[] => [
      { at: at - 1_500, do: 'join', agent: 'agent1', channel: 'ops' },
      { at, do: 'leave', agent: 'agent1', channel: 'ops' },
    ]),
  ],
  'surfaces-live-first': [
    { at: 0, do: 'busy', agent: 'agent1', forMs: 60_000, postMs: 300 },
    // Posts without an id surface only as copies, so the live ones overtake them.
    ...posts(3_000, 6_000, 100).map((step, n) => (n % 3 === 2 ? { ...step, id: '' } : step)),
    { at: 7_000, do: 'reopen', agent: 'agent1' },
  ],
} satisfies Record<Plant, Step[]>;

describe.concurrent('fault-injection runs', () => {
  it('the torture checker detects a daemon that keeps working after it lost its lease to another one', async () => {
    expect(
      (await verdictOf(scenes['forgets-the-fence'], 'forgets-the-fence')).charges['double-serving'],
    ).toBeGreaterThan(0);
  });

  it('the torture checker detects lost posts when the daemon treats handed-off copies as confirmed', async () => {
    expect((await verdictOf(scenes['acks-before-confirm'], 'acks-before-confirm')).charges.lost).toBeGreaterThan(0);
  });

  it('the torture checker detects lost posts when the writer acknowledges them before they are stored', async () => {
    expect((await verdictOf(scenes['acks-before-stored'], 'acks-before-stored')).charges.lost).toBeGreaterThan(0);
  });

  it('the torture checker detects unauthorized copies when the daemon ignores that a member left the channel', async () => {
    expect((await verdictOf(scenes['ignores-the-leave'], 'ignores-the-leave')).charges.unauthorized).toBeGreaterThan(0);
  });

  it('the torture checker detects wrong order and duplicates when the client lets live posts overtake stored copies', async () => {
    const { charges } = await verdictOf(scenes['surfaces-live-first'], 'surfaces-live-first');
    expect(charges.misordered).toBeGreaterThan(0);
    expect(charges.duplicate).toBeGreaterThan(0);
  });

  it('the torture checker reports nothing for a correct client whose handler is slow and throws', async () => {
    const throwing: Step = { at: 4_000, do: 'throwing', agent: 'agent1', forMs: 1_500 };
    expect((await verdictOf([...scenes['surfaces-live-first'], throwing])).findings).toEqual([]);
  });

  it('the torture checker detects lost posts after a power cut of a broker that acknowledges before it syncs', async () => {
    const steps: Step[] = [...posts(1_500, 3_000, 50), { at: 3_000, do: 'power-cut', target: 'broker', forMs: 300 }];
    expect((await verdictOf(steps, undefined, 'relaxed')).charges.lost).toBeGreaterThan(0);
  });

  it('the torture checker reports nothing for correct daemons under kills, a network cut and a power cut', async () => {
    const steps: Step[] = [
      ...posts(1_500, 5_000, 100),
      { at: 2_000, do: 'kill', target: 'agent1', forMs: 1_000 },
      { at: 3_000, do: 'cut', target: 'serving' },
      { at: 3_500, do: 'power-cut', target: 'broker', forMs: 300 },
      { at: 4_500, do: 'leave', agent: 'agent1', channel: 'ops' },
    ];
    expect((await verdictOf(steps)).findings).toEqual([]);
  });
});
