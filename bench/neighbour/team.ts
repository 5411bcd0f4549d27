/** Sets up a team (`clients.ts`), and times the answers of its pair. The members, the sender and the pair are three processes. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { AckPolicy, jetstreamManager } from '@nats-io/jetstream';
import { connectAgent } from 'plane3/client';
import { credsText } from '../../src/services/credential.ts';
import { type Mesh, startMesh } from '../../test/support/mesh.ts';
import { startDaemon } from '../child.ts';
import { quantile, rounded, timed } from '../figures.ts';
import { type Address, CHANNEL, clientsOf, MEMBERS, PLAIN_STREAM } from './clients.ts';

const ASK_EVERY_MS = 120;
const WARM_UP_QUESTIONS = 40;

/** They are called in reverse order. */
export type Ends = (() => Promise<unknown>)[];

export async function withEnds<T>(work: (ends: Ends) => Promise<T>): Promise<T> {
  const ends: Ends = [];
  try {
    return await work(ends);
  } finally {
    for (const end of ends.reverse()) await end();
  }
}

/** Adds the team's agents to a mesh whose daemon serves, and lets the members join. */
export async function addTeam(mesh: Mesh): Promise<Address> {
  const creds: Record<string, string> = {};
  for (const name of [...MEMBERS, 'sender', 'alice', 'bob']) {
    const grant = name === 'alice' || name === 'bob' ? { direct: true } : { read: [CHANNEL], post: [CHANNEL] };
    creds[name] = credsText((await mesh.addAgent({ name, ...grant })).credential);
  }
  for (const name of MEMBERS) {
    const joining = await connectAgent({ url: mesh.url, creds: creds[name] });
    await joining.join(CHANNEL);
    await joining.close();
  }
  return { system: 'plane3', url: mesh.url, creds };
}

export async function onPlane3(ends: Ends, checkout: string): Promise<Address> {
  const mesh = await startMesh({ durability: 'strict' });
  ends.push(mesh.dispose);
  ends.push((await startDaemon(mesh, { checkout })).stop);
  return addTeam(mesh);
}

export async function onPlain(ends: Ends): Promise<Address> {
  const mesh = await startMesh({ durability: 'strict', open: true });
  ends.push(mesh.dispose);
  const manager = await jetstreamManager(await mesh.connect('manager'));
  await manager.streams.add({ name: PLAIN_STREAM, subjects: [CHANNEL, 'alice', 'bob'] });
  for (const name of [...MEMBERS, 'alice', 'bob']) {
    const filter_subject = MEMBERS.includes(name) ? CHANNEL : name;
    await manager.consumers.add(PLAIN_STREAM, { durable_name: name, filter_subject, ack_policy: AckPolicy.Explicit });
  }
  return { system: 'plain', url: mesh.url, creds: {} };
}

/** Posts with `inFlight` under way, for `ms` or up to `posts`. */
export type Order = { inFlight: number; ms?: number; posts?: number };

/** The result asks the members how many copies they have got, or gives the sender an order and returns how many it has posted. */
export async function startRole(ends: Ends, role: 'members' | 'sender', address: Address) {
  const child = fork(new URL('team-child.ts', import.meta.url));
  const ended = once(child, 'exit');
  ends.push(async () => child.kill() && ended);
  const ask = async (order: object): Promise<number> => {
    child.send(order);
    const answer = await Promise.race([once(child, 'message'), ended.then(() => undefined)]);
    if (answer === undefined) throw new Error(`the process of the ${role} has ended`);
    return answer[0];
  };
  await ask({ role, address });
  return (order?: Order) => ask(order ?? {});
}

/** The result asks questions until its work has ended, and returns their times. They go by the clock, so a slow answer hides no others. */
export async function startPair(ends: Ends, address: Address) {
  const ask = await clientsOf(address, ends).pair();
  for (let asked = 0; asked < WARM_UP_QUESTIONS; asked++) await ask();
  return async (work: Promise<unknown>): Promise<number[]> => {
    const times: Promise<number>[] = [];
    const ended = work.then(() => true);
    do times.push(timed(ask).catch(() => Number.POSITIVE_INFINITY));
    while (!(await Promise.race([ended, pause(ASK_EVERY_MS * (0.5 + Math.random()))])));
    return Promise.all(times);
  };
}

/** Compares the times of answers under a load with those on a quiet mesh. */
export function slowdown(quiet: readonly number[], loaded: readonly number[]) {
  const ratio = (q: number) => rounded(quantile(loaded, q) / quantile(quiet, q), 1);
  return {
    quietMs: rounded(quantile(quiet, 0.5), 1),
    answerMs: rounded(quantile(loaded, 0.5), 1),
    answerRatio: ratio(0.5),
    p90Ratio: ratio(0.9),
    longestMs: Math.round(quantile(loaded, 1)),
  };
}
