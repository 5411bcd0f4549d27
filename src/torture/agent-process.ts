/**
 * An agent of a fault run, as a separate process that uses `plane3/client`. It takes orders on stdin, reads posts all
 * the time, and records everything that it did and saw before it does the next thing.
 */
import { readFileSync, writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { type Agent, connectAgent, Plane3Error, type Standing, type Surfaced } from '../client/client.ts';
import type { FaultAgentOptions, Order } from './agents.ts';
import { HistoryFile } from './history-file.ts';

const setting = JSON.parse(process.argv[2] ?? '') as FaultAgentOptions;
const { agent: name, uid, life, limit } = setting;
const file = new HistoryFile(setting.histories, `agent.${name}`);
const me = () => ({ at: Date.now(), agent: name, uid });

const RETRY_MS = 250;
/** File descriptor on which it tells its parent that it accepts orders. */
const TOLD = 3;
/** A post that is not to be confirmed is held this long and then given back. */
const HELD_MS = 400;
let carelessUntil = 0;
let throwingUntil = 0;
let busy = { until: 0, postMs: 0 };
let ending = false;
const reopening = new AbortController();
const handlerFailure = new Error('the handler failed');

function refused(op: string, channel: string, since: number, error: unknown): void {
  const code = error instanceof Plane3Error ? error.code : 'unexpected';
  const reason = error instanceof Error ? error.message : String(error);
  file.write({ kind: 'refused', ...me(), op, channel, code, reason, since });
}

/** A timer can fire a millisecond early by the wall clock. */
const waited = (since: number) => ({ since, timedOut: Date.now() - since >= setting.timeoutMs - 1 });

function standing({ channel, state, generation = 0, joinCursor = 0, reason = '' }: Standing): void {
  file.write({ kind: 'standing', ...me(), channel, state, generation, joinCursor, reason });
  if (state === 'left' && reason === '') file.write({ kind: 'left', ...me(), channel, dropped: 0 });
}

async function connected(): Promise<Agent> {
  for (;;) {
    const since = Date.now();
    try {
      return await connectAgent({
        url: setting.url,
        creds: readFileSync(setting.creds, 'utf8'),
        timeoutMs: setting.timeoutMs,
        watch: { urgentMs: 250, calmMs: 2_000 },
        onStanding: standing,
      });
    } catch (error) {
      refused('connect', '', since, error);
      await pause(RETRY_MS);
    }
  }
}

/** The size follows from the id, so a schedule need not name it. One post in four is stored once for all its members. */
function textFor(id: string): string {
  const n = Number(/\d+/.exec(id)?.[0] ?? 1);
  return `${name} says ${id}`.padEnd(n % 40 === 0 ? 300_000 : n % 4 === 0 ? 3_000 : 0, '.');
}

async function post(agent: Agent, { channel, id, mentions }: Extract<Order, { do: 'post' }>): Promise<void> {
  const since = Date.now();
  file.write({ kind: 'posting', ...me(), channel, id });
  try {
    const { seq, duplicate } = await agent.post({ channel, id, mentions, text: textFor(id) });
    file.write({ kind: 'posted', ...me(), channel, id, seq: seq ?? 0, duplicate, since });
  } catch (error) {
    refused('post', channel, since, error);
  }
}

async function join(agent: Agent, channel: string): Promise<void> {
  const since = Date.now();
  file.write({ kind: 'joining', ...me(), channel });
  try {
    const outcome = await agent.join(channel);
    standing(outcome);
    if (outcome.state !== 'durable') {
      const reason = outcome.reason ?? outcome.state;
      file.write({ kind: 'refused', ...me(), op: 'join', channel, code: 'not-durable', reason, ...waited(since) });
    }
  } catch (error) {
    refused('join', channel, since, error);
  }
}

async function leave(agent: Agent, channel: string): Promise<void> {
  const since = Date.now();
  file.write({ kind: 'leaving', ...me(), channel });
  try {
    const { left, dropped, reason = '' } = await agent.leave(channel);
    if (left) file.write({ kind: 'left', ...me(), channel, dropped });
    else file.write({ kind: 'refused', ...me(), op: 'leave', channel, code: 'not-left', reason, ...waited(since) });
  } catch (error) {
    refused('leave', channel, since, error);
  }
}

async function surface(post: Surfaced, asked: number): Promise<'confirmed' | 'put off' | 'kept'> {
  const { channel, seq, source, redelivered, message } = post;
  const what = { channel, seq, from: message.from.id, id: message.id };
  file.write({ kind: 'surfaced', ...me(), life, asked, limit, ...what, source, redelivered });
  if (Date.now() < busy.until) await pause(busy.postMs);
  if (Date.now() < throwingUntil) {
    if (post.attempt === 1) throw handlerFailure;
    await post.retryLater({ delayMs: HELD_MS });
    return 'put off';
  }
  if (Date.now() < carelessUntil) {
    await pause(HELD_MS);
    return 'kept';
  }
  const { kind } = await post.confirm();
  file.write({ kind: 'confirmed', ...me(), ...what, how: kind });
  return 'confirmed';
}

async function read(agent: Agent): Promise<void> {
  const { signal } = reopening;
  while (!ending && !signal.aborted) {
    const asked = Date.now();
    try {
      for await (const post of agent.read({ limit, follow: true, signal })) {
        if ((await surface(post, asked)) === 'kept') break;
      }
    } catch (error) {
      if (ending) return;
      if (error === handlerFailure) continue;
      refused('read', '', asked, error);
      if (error instanceof Plane3Error && (error.code === 'client.closed' || error.code === 'client.no-durable')) {
        process.exit(3);
      }
      await pause(RETRY_MS);
    }
  }
}

/** Joins and leaves of one channel run one after the other. */
const turns = new Map<string, Promise<void>>();
const inTurn = (channel: string, work: () => Promise<void>): void => {
  turns.set(channel, (turns.get(channel) ?? Promise.resolve()).then(work));
};

let posting: Promise<unknown> = Promise.resolve();

file.write({ kind: 'life', ...me(), life });
const agent = await connected();
createInterface({ input: process.stdin }).on('line', (line) => {
  const order = JSON.parse(line) as Order;
  if (reopening.signal.aborted) return;
  switch (order.do) {
    case 'post':
      posting = Promise.all([posting, post(agent, order)]);
      return;
    case 'join':
      return inTurn(order.channel, () => join(agent, order.channel));
    case 'leave':
      return inTurn(order.channel, () => leave(agent, order.channel));
    case 'careless':
      carelessUntil = Date.now() + order.forMs;
      return;
    case 'throwing':
      throwingUntil = Date.now() + order.forMs;
      return;
    case 'busy':
      busy = { until: Date.now() + order.forMs, postMs: order.postMs };
      return;
    case 'reopen':
      return reopening.abort();
    case 'end':
      ending = true;
      return void agent.close().then(() => process.exit(0));
  }
});
writeSync(TOLD, 'connected\n');
await read(agent);
if (reopening.signal.aborted) {
  await Promise.all([posting, ...turns.values()]);
  await agent.close();
  file.write({ kind: 'closed', ...me(), life });
  process.exit(0);
}
