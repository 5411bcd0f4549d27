/**
 * A worker or an asker of a fault run, written as a user of `plane3/client` would write it, with the default settings. It
 * prints its history, and leaves every recovery to the client.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { connectAgent, Plane3Error, textOf } from '../client/client.ts';
import { messageOf } from '../domain/errors/catalogue.ts';
import { JOB_MS, OPEN_QUESTIONS, WORKERS, WORKING_AGENTS } from './crew-plan.ts';
import type { HistoryRecord } from './history.ts';
import { idOf } from './shapes.ts';

const RETRY_MS = 250;

const [party = '', credsFile = ''] = process.argv.slice(2);
const agent = await connectAgent({ creds: readFileSync(credsFile) });

const record = (each: HistoryRecord): void => void process.stdout.write(`${JSON.stringify(each)}\n`);

/** Answers each question with its own text. */
function work(slots: number): Promise<void> {
  return agent.work(
    async ({ message }) => {
      record({ kind: 'ran', at: Date.now(), party, id: message.id });
      await pause(JOB_MS * slots);
      return textOf(message);
    },
    {
      concurrency: slots,
      onOutcome: ({ id, outcome }) => record({ kind: 'worked', at: Date.now(), party, id, outcome }),
    },
  );
}

let calls = 0;
let isAsking = true;

async function ask(to: string): Promise<void> {
  const [call, since] = [++calls, Date.now()];
  const question = `${party} ${call}`;
  record({ kind: 'asking', at: since, party, call, to, question });
  try {
    const chosen = call % 2 === 0 && { id: `${idOf(call)}${randomUUID()}` };
    const reply = await agent.ask({ to, text: question, ...chosen });
    record({ kind: 'asked', at: Date.now(), party, call, answer: { from: reply.from.name, text: textOf(reply) } });
  } catch (error) {
    const code = error instanceof Plane3Error ? error.code : 'unexpected';
    const refusal = { op: 'ask', channel: to, code, reason: messageOf(error), since };
    record({ kind: 'refused', at: Date.now(), agent: party, uid: agent.member.uid, ...refusal });
    record({ kind: 'asked', at: Date.now(), party, call });
    await pause(RETRY_MS);
  }
}

async function keepAsking(to: string): Promise<void> {
  while (isAsking) await ask(to);
}

/** A question whose call has failed may have been stored, and nobody waits for its reply. */
async function confirmStrayReplies(): Promise<void> {
  for await (const post of agent.read({ follow: true })) await post.confirm();
}

const plan = WORKERS.find(({ name }) => name === party);
if (plan === undefined) {
  process.once('SIGTERM', () => {
    isAsking = false;
  });
  await Promise.all(WORKING_AGENTS.flatMap((to) => Array.from({ length: OPEN_QUESTIONS }, () => keepAsking(to))));
  await confirmStrayReplies();
} else {
  await work(plan.slots);
}
