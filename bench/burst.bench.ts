/**
 * One agent imports posts for ten absent members with `Promise.all`, while two others ask and answer. The baseline is the
 * same import by a stock client, which is not paced. `room` counts the attempts of posts that wait for `--max-store`.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { NatsConnection } from '@nats-io/nats-core';
import { type Agent, connectAgent } from '../src/client/client.ts';
import { addAgent, openWorkstation } from '../src/manager/embed.ts';
import { readCreds } from '../src/services/credential.ts';
import { connectOnce } from '../src/services/nats/connection/connect.ts';
import type { Bench } from './bench.ts';
import { CHECKOUT } from './child.ts';
import { median, rounded } from './figures.ts';
import { postAll, posts } from './space.ts';

const CHANNEL = 'import';
const MEMBERS = 10;
const WAIT_MS = 300_000;
const ASK_EVERY_MS = 250;

interface Mesh {
  agent(name: string): Promise<Agent>;
  stockClient(name: string): Promise<NatsConnection>;
}

interface Import {
  readonly acknowledgedMs: number;
  readonly fannedOutMs: number;
  readonly questionMs: number;
  readonly longestQuestionMs: number;
}

/** Runs the work on a mesh of its own, whose channel has its members. */
async function onMesh<T>(upOptions: readonly string[], work: (mesh: Mesh) => Promise<T>): Promise<T> {
  const root = mkdtempSync(join(tmpdir(), 'plane3-burst-'));
  const options = { cwd: root, env: { ...process.env, COTAL_HOME: join(root, 'home') } };
  const cotal = (...words: string[]) => promisify(execFile)(join(CHECKOUT, 'bin/cotal'), words, options);
  const up = await cotal('up', '--detach', '--port', '0', '--root', root, '--json', ...upOptions);
  const { url } = JSON.parse(up.stdout).broker;
  const opened: { close(): Promise<void> }[] = [];
  const kept = <Open extends (typeof opened)[number]>(open: Open): Open => {
    opened.push(open);
    return open;
  };
  try {
    const station = kept(await openWorkstation({ root, space: 'main', url }));
    const credsOf = async (name: string): Promise<string> => {
      const { credsPath } = await addAgent(station, { name, read: [CHANNEL], post: [CHANNEL], direct: true });
      return readFileSync(credsPath, 'utf8');
    };
    const mesh: Mesh = {
      agent: async (name) => kept(await connectAgent({ url, creds: await credsOf(name) })),
      stockClient: async (name) =>
        kept(await connectOnce({ url, name, credential: readCreds(await credsOf(name), name) })),
    };
    for (let n = 0; n < MEMBERS; n++) {
      const member = await mesh.agent(`member${n}`);
      await member.join(CHANNEL);
      await member.close();
    }
    return await work(mesh);
  } finally {
    await Promise.all(opened.map((each) => each.close()));
    await cotal('down');
    rmSync(root, { recursive: true, force: true });
  }
}

async function answerAll(agent: Agent): Promise<void> {
  for await (const post of agent.read({ follow: true })) {
    await agent.reply(post.message, { text: 'yes' });
    await post.confirm();
  }
}

async function timeImport(mesh: Mesh, send: () => Promise<unknown>): Promise<Import> {
  const alice = await mesh.agent('alice');
  void answerAll(await mesh.agent('bob'));
  const question = async (): Promise<number> => {
    const askedAt = performance.now();
    await alice.ask({ to: 'bob', text: 'well?' }, { waitMs: WAIT_MS });
    return performance.now() - askedAt;
  };
  await question();
  const began = performance.now();
  const sending = send().then(() => performance.now() - began);
  const questions: Promise<number>[] = [];
  while ((await Promise.race([sending, pause(ASK_EVERY_MS)])) === undefined) questions.push(question());
  // The writer comes to this question when it has fanned out the whole import.
  const took = await Promise.all([...questions, question()]);
  return {
    acknowledgedMs: Math.round(await sending),
    fannedOutMs: Math.round(performance.now() - began),
    questionMs: Math.round(median(took)),
    longestQuestionMs: Math.round(Math.max(...took)),
  };
}

const postAtOnce = (sender: Agent, count: number, text: string): Promise<unknown> =>
  Promise.all(Array.from({ length: count }, () => sender.post({ channel: CHANNEL, text })));

async function compareImports(count: number): Promise<Record<string, unknown>> {
  const paced = await onMesh([], async (mesh) => {
    const sender = await mesh.agent('sender');
    return timeImport(mesh, () => postAtOnce(sender, count, 'x'.repeat(100)));
  });
  const unpaced = await onMesh([], async (mesh) => {
    const sender = await mesh.stockClient('sender');
    return timeImport(mesh, () =>
      postAll(sender, posts('main', { channel: CHANNEL, count, bytes: 290, from: 'local.sender' })),
    );
  });
  return { posts: count, fannedOutRatio: rounded(paced.fannedOutMs / unpaced.fannedOutMs), paced, unpaced };
}

function countAttempts(count: number): Promise<Record<string, number>> {
  return onMesh(['--max-store', '150M'], async (mesh) => {
    const sender = await mesh.agent('sender');
    const subscriber = await mesh.stockClient('subscriber');
    const heard = subscriber.subscribe(`cotal.main.chat.*.*.${CHANNEL}`, { callback: () => {} });
    await subscriber.flush();
    const began = performance.now();
    await postAtOnce(sender, count, 'x'.repeat(10_000));
    await subscriber.flush();
    return { posts: count, attempts: heard.getReceived(), acknowledgedMs: Math.round(performance.now() - began) };
  });
}

export const bench: Bench = {
  parts: ['import', 'room'],
  async run({ quick, parts }) {
    const isWanted = (part: string): boolean => parts.length === 0 || parts.includes(part);
    return {
      ...(isWanted('import') && { import: await compareImports(quick ? 1_000 : 30_000) }),
      ...(isWanted('room') && { room: await countAttempts(quick ? 100 : 2_000) }),
    };
  },
};
