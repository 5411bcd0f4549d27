/**
 * Daemons that are wrong on purpose: the checker convicts each of them, and finds nothing where none is planted. Most runs
 * are saved in `histories/`; `PLANTS=record` makes them anew.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import type { Durability } from '../../src/services/local/broker/broker-config.ts';
import { judge } from '../../src/torture/checker/verdict.ts';
import { recordSchema } from '../../src/torture/history.ts';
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

async function play(steps: Step[], plant?: Plant, durability: Durability = 'strict') {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-torture-'));
  const joined: Step[] = ['agent0', 'agent1'].map((agent) => ({ at: 0, do: 'join', agent, channel: 'ops' }));
  const all = [...joined, ...steps].sort((a, b) => a.at - b.at);
  const crew = plant === 'deaf-after-reconnect';
  const script: Script = { version: 1, found: '', seed: 1, agents: 2, crew, servers: 1, steps: all };
  const planted = plant === undefined ? [] : [plantFile(plant)];
  const drains = [undefined, 'surfaces-live-first', 'purges-past-waiting'].includes(plant);
  const drainMs = drains && durability === 'strict' ? 120_000 : 4_000;
  const result = await run({ script, folder, planted, durability, drainMs });
  rmSync(folder, { recursive: true, force: true });
  return result;
}

async function judgeSaved(name: string, steps: Step[], plant?: Plant) {
  const file = new URL(`histories/${name}.json.gz`, import.meta.url);
  if (process.env.PLANTS === 'record')
    writeFileSync(file, gzipSync(JSON.stringify((await play(steps, plant)).history)));
  return judge(recordSchema.array().parse(JSON.parse(gunzipSync(readFileSync(file)).toString())));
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
  'deaf-after-reconnect': [{ at: 0, do: 'cut', target: 'worker.pair1' }],
  'purges-past-waiting': [
    // Above 1,500 entries, a purge collects more than the window of 8, so confirmed entries always wait.
    { at: 4_000, do: 'kill', target: 'agent1', forMs: 8_000 },
    ...posts(4_500, 8_500, 2),
  ],
} satisfies Record<Plant, Step[]>;

const verdictOn = (plant: Plant) => judgeSaved(plant, scenes[plant], plant);

describe('fault-injection runs', () => {
  it('the torture checker detects a daemon that keeps working after it lost its lease to another one', async () => {
    expect((await verdictOn('forgets-the-fence')).charges['double-serving']).toBeGreaterThan(0);
  });

  it('the torture checker detects lost posts when the daemon treats handed-off copies as confirmed', async () => {
    expect((await play(scenes['acks-before-confirm'], 'acks-before-confirm')).verdict.charges.lost).toBeGreaterThan(0);
  });

  it('the torture checker detects lost posts when the purge of waiting entries goes past pending ones', async () => {
    expect((await play(scenes['purges-past-waiting'], 'purges-past-waiting')).verdict.charges.lost).toBeGreaterThan(0);
  });

  it('the torture checker detects lost posts when the writer acknowledges them before they are stored', async () => {
    expect((await verdictOn('acks-before-stored')).charges.lost).toBeGreaterThan(0);
  });

  it('the torture checker detects unauthorized copies when the daemon ignores that a member left the channel', async () => {
    expect((await verdictOn('ignores-the-leave')).charges.unauthorized).toBeGreaterThan(0);
  });

  it('the torture checker detects wrong order and duplicates when the client lets live posts overtake stored copies', async () => {
    const { charges } = await verdictOn('surfaces-live-first');
    expect(charges.misordered).toBeGreaterThan(0);
    expect(charges.duplicate).toBeGreaterThan(0);
  });

  it('the torture checker names a worker that is connected and deaf, although its twin does all the jobs', async () => {
    const { findings } = await verdictOn('deaf-after-reconnect');
    expect(findings).toMatchObject([
      { charge: 'stalled', what: expect.stringMatching(/^worker.pair1 finished no new job/) },
    ]);
  });

  it('the torture checker reports nothing for a correct client whose handler is slow and throws', async () => {
    const throwing: Step = { at: 4_000, do: 'throwing', agent: 'agent1', forMs: 1_500 };
    expect((await judgeSaved('slow-handler', [...scenes['surfaces-live-first'], throwing])).findings).toEqual([]);
  });

  it('the torture checker detects lost posts after a power cut of a broker that acknowledges before it syncs', async () => {
    const steps: Step[] = [...posts(1_500, 3_000, 50), { at: 3_000, do: 'power-cut', target: 'broker', forMs: 300 }];
    expect((await play(steps, undefined, 'relaxed')).verdict.charges.lost).toBeGreaterThan(0);
  });
});
