/**
 * A workspace for tests of damage, each of which takes a copy. Bob and carol have pending posts, and bob's grant was narrowed.
 * Ida is idle: she has finished 20 jobs, and one was cancelled.
 */
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { type Agent, connectAgent, textOf } from '../../src/client/client.ts';
import { portsOf } from '../../src/services/local/broker/broker.ts';
import { finishJobs, jobsOf } from './finished-jobs.ts';
import { blocksOf } from './store-files.ts';
import { until } from './until.ts';
import { runs, Workstation } from './workstation.ts';

export const UP = 'up --detach --port 0 --json';
/** With this window, most of bob's entries have no copy yet. */
const ENV = { COTAL_DELIVERY_WINDOW_SIZE: '3' };
export const BOBS = ['bob-1', 'bob-2', 'bob-3', 'bob-4', 'bob-5', 'bob-6'];
export const CAROLS = ['carol-1', 'carol-2'];
export const NARROWED = '"allowSubscribe":["team"]';
export const LANES = 'KV_cotal_lanes_main';
/** Ida's jobs, the cancelled one with its record, and a post that bob may no longer read. */
export const EARLIER_POSTS = 23;
export const ACL = 'KV_cotal_acl_main';

let origin: Workstation;
export let ws: Workstation;
let url = '';

export async function cotal(line: string, { code = 0, env = undefined } = {}) {
  const ran = await ws.run(line.split(' '), { env });
  expect(ran.code, `${line}: ${ran.stdout}${ran.stderr}`).toBe(code);
  return ran;
}

/** Returns the warnings. */
export async function up(flags = '', env = undefined): Promise<string> {
  const ran = await cotal(`${UP} ${flags}`.trim(), { env });
  url = ran.json().broker.url;
  return ran.stderr;
}

/** Finds the address of the running broker, also if its `up` was killed. */
export function findBroker(): string {
  url = portsOf(ws.root, ws.recorded('broker'));
  return url;
}

export async function as<T>(name: string, work: (agent: Agent) => Promise<T>, space = 'main'): Promise<T> {
  const creds = ws.read(`space.KEY/agents/local.${name}.creds`, space);
  const agent = await connectAgent({ url, creds, timeoutMs: 30_000 });
  return work(agent).finally(() => agent.close());
}

export const post = (channel: string, texts: string[], space = 'main') =>
  as(
    'alice',
    async (alice) => {
      for (const text of texts) await alice.post({ channel, text });
    },
    space,
  );

export const awaitPending = (name: string, count: number, space = 'main') =>
  as(
    name,
    (agent) => until(async () => (await agent.pendingCount()).pending === count, `${count} pending`, 60_000),
    space,
  );

/** Posts `end` to the channel, and confirms the member's posts up to that one. Returns their texts, without repeats. */
export async function inbox(name: string, channel: string, space = 'main'): Promise<string[]> {
  await post(channel, ['end'], space);
  const texts = new Set<string>();
  const read = async (agent: Agent) => {
    for await (const each of agent.read({ idleMs: 30_000 })) {
      await each.confirm();
      if (textOf(each.message) === 'end') return;
      texts.add(textOf(each.message).trimEnd());
    }
    expect.fail(`${name} got only ${[...texts]}`);
  };
  await as(name, read, space);
  return [...texts].sort();
}

export const failingChecks = async () =>
  (await ws.run(['doctor', '--json'])).json().facts.filter(({ name, ok }) => name.startsWith('store.') && ok === false);

export function copyOf(state: 'stopped' | 'crashed'): void {
  ws = new Workstation(ENV, { manager: true });
  cpSync(join(origin.folder, state), ws.root, { recursive: true });
}

/**
 * For steps with which several tests begin. Only the first of those tests runs them, and each goes on with a copy of the result.
 * So all have to call them on the same state and with equivalent arguments, and the steps have to leave the mesh stopped.
 */
export function sharedSteps(steps: (...args) => Promise<void>): (...args) => Promise<void> {
  const name = crypto.randomUUID();
  return async (...args) => {
    const result = join(origin.folder, name);
    if (!existsSync(result)) {
      await steps(...args);
      await ws.quiet();
      cpSync(ws.root, result, { recursive: true });
    }
    rmSync(ws.root, { recursive: true });
    cpSync(result, ws.root, { recursive: true });
  };
}

export async function crashBroker(space: string): Promise<void> {
  const pid = ws.recorded('broker', space);
  process.kill(pid, 'SIGKILL');
  await until(() => !runs(pid), 'the end of the broker');
}

/** No finished or cancelled job has come back, and no right. */
export async function expectNothingBack(): Promise<void> {
  expect(await jobsOf(as)).toEqual([]);
  await expect(as('bob', (bob) => bob.history('secret'))).rejects.toThrow('secret');
}

/** Waits until the daemon has stored that it has fanned out the post with this sequence. */
export const awaitFloor = (seq: number) =>
  until(
    () => blocksOf(ws.root, LANES).some((path) => readFileSync(path).includes(`"floor":${seq}`)),
    'the floor',
    60_000,
  );

async function makeOrigin(): Promise<void> {
  await up('--space other');
  for (const name of ['alice', 'bob']) await cotal(`agent add ${name} --read > --post > --space other`);
  await as('bob', (bob) => bob.join('team'), 'other');
  await post('team', ['other-1', 'other-2'], 'other');
  await awaitPending('bob', 2, 'other');
  for (const part of ['manager', 'delivery']) await cotal(`down ${part} --space other`);

  await up('--space main');
  for (const name of ['bob', 'carol', 'gone']) await cotal(`agent add ${name} --read > --post > --space main`);
  for (const name of ['alice', 'ida']) await cotal(`agent add ${name} --read > --post > --direct --space main`);
  await finishJobs(as, 20);
  await as('bob', (bob) => Promise.all([bob.join('team'), bob.join('secret')]));
  await as('carol', (carol) => Promise.all([carol.join('solo'), carol.join('old')]));
  await post('secret', ['withdrawn']);
  await post('team', BOBS);
  await post('solo', CAROLS);
  await Promise.all([awaitPending('bob', BOBS.length + 1), awaitPending('carol', CAROLS.length)]);
  await cotal('agent retire gone --space main');
  await cotal('agent grant bob --read team --space main');
  await as('carol', (carol) => carol.leave('old'));
  await until(() => blocksOf(ws.root, 'DLV_main').some((path) => readFileSync(path).includes('carol-2')), 'the copies');
  await awaitFloor(EARLIER_POSTS + BOBS.length + CAROLS.length);
  for (const part of ['manager', 'delivery']) await cotal(`down ${part} --space main`);
  await crashBroker('main');
  cpSync(ws.root, join(ws.folder, 'crashed'), { recursive: true });
  expect(await up('--space main')).not.toContain('damaged');
  await cotal('down --space main');
  cpSync(ws.root, join(ws.folder, 'stopped'), { recursive: true });
}

export function useDamagedWorkspace(): void {
  origin = new Workstation(ENV, { manager: true });
  ws = origin;
  beforeAll(makeOrigin, 300_000);
  afterEach(() => ws !== origin && ws.dispose());
  afterAll(() => origin.dispose());
}
