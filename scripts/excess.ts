/**
 * `npm run -s probe -- excess [--minutes 10]` runs one mesh with all limits set, beside a looping poster, a worker that parks
 * everything and a stock client that opens batches. Exits 1 unless the store refuses the loop and stays within `--max-store`,
 * open batches included, and the worker parks, and 1,000 posts of quiet senders are acknowledged and arrive, also at a member
 * whose quota the loop has filled. `filesMiB` also has removed posts, which the broker keeps until it rewrites their file.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { connect, credsAuthenticator, headers } from '@nats-io/transport-node';
import { connectAgent, textOf } from '../src/client/client.ts';
import { MIB } from '../src/domain/sizes.ts';
import { addAgent, openWorkstation } from '../src/manager/embed.ts';
import { connectOnce } from '../src/services/nats/connection/connect.ts';
import { openStorage } from '../src/services/storage/storage-connection.ts';
import { readStoreSize } from '../src/services/storage/store-size.ts';
import { joinDurably } from '../test/support/agents.ts';
import { until } from '../test/support/until.ts';
import { Workstation } from '../test/support/workstation.ts';

const { minutes } = parseArgs({ options: { minutes: { type: 'string', default: '10' } } }).values;
if (!/^[1-9]\d{0,2}$/.test(minutes)) {
  process.stderr.write(`excess: --minutes is "${minutes}", not a whole number from 1 to 999\n`);
  process.exit(64);
}
const [MAX_STORE_MIB, QUOTA, ALLOWANCE, QUIET_SENDERS] = [16, 1_000, 10, 5];
const LIMITS = [
  '--max-store',
  `${MAX_STORE_MIB}M`,
  '--reserve',
  '64M',
  '--retain',
  '20s',
  '--history',
  500,
  '--quota',
  QUOTA,
];

/** What a stream has in other folders than those of its messages and its consumers. */
const OPEN_BATCHES = /\/streams\/[^/]+\/(?!msgs\/|obs\/)[^/]+\//;
const bytesIn = (folder: string, only = /./): number =>
  readdirSync(folder, { withFileTypes: true }).reduce((sum, each) => {
    const path = join(folder, each.name);
    try {
      return sum + (each.isDirectory() ? bytesIn(path, only) : only.test(path) ? statSync(path).blocks * 512 : 0);
    } catch {
      return sum; // The broker has removed it meanwhile.
    }
  }, 0);

const ws = new Workstation({}, { manager: true, scaled: false });
const closers: (() => Promise<unknown>)[] = [() => ws.dispose()];
try {
  const up = await ws.run(['up', '--detach', '--port', 0, '--json', ...LIMITS]);
  if (up.code !== 0) throw new Error(up.stdout + up.stderr);
  const { url } = up.json<{ broker: { url: string } }>().broker;
  const station = await openWorkstation({ root: ws.root, space: 'main', url });
  closers.unshift(() => station.close());
  const dial = (credential) => connectOnce({ url, name: 'probe', credential });
  const broker = await openStorage({ keys: station.keys, timeoutMs: 30_000, dial });
  closers.unshift(() => broker.connection.close());
  const creds = async (name: string) =>
    readFileSync((await addAgent(station, { name, read: ['>'], post: ['>'] })).credsPath);
  const agent = async (name: string, ...channels: string[]) => {
    const own = await creds(name);
    const made = await connectAgent({ url, creds: () => own, timeoutMs: 30_000 });
    closers.unshift(() => made.close());
    for (const channel of channels) await joinDurably(made, channel);
    return made;
  };
  const [loop, reader] = [await agent('loop'), await agent('reader', 'news')];
  await (await agent('away', 'noise', 'urgent')).close();
  await (await agent('worker', 'noise')).close();
  const quiet = await Promise.all(Array.from({ length: QUIET_SENDERS }, (_, n) => agent(`quiet${n}`)));
  const authenticator = credsAuthenticator(await creds('stock'));
  const stock = await connect({ servers: url, authenticator, inboxPrefix: `_INBOX_${authenticator().nkey}` });
  closers.unshift(() => stock.close());
  const worker = ws.start(['work', '--as', 'worker', '--', 'sh', '-c', 'exit 65'], { cwd: ws.root });

  const figures = {
    peakMiB: 0,
    filesMiB: 0,
    looped: 0,
    loopRefused: 0,
    batches: 0,
    acknowledged: 0,
    atQuota: 0,
    refused: 0,
  };
  const [owed, arrived] = [new Set<string>(), new Set<string>()];
  void (async () => {
    for await (const post of reader.read({ follow: true })) {
      arrived.add(textOf(post.message));
      await post.confirm();
    }
  })().catch(() => {});
  const end = performance.now() + Number(minutes) * 60_000;
  const every = async (ms: number, step: (nth: number) => unknown): Promise<void> => {
    for (let nth = 0; performance.now() < end; await pause(ms)) await step(nth++);
  };
  let isAtQuota = false;
  await Promise.all([
    every(250, async () => {
      const store = join(ws.root, '.cotal', 'broker', 'store');
      const { history, pending, copies } = (await readStoreSize(broker, 'main')).bytes;
      const used = history + pending + copies + bytesIn(store, OPEN_BATCHES);
      figures.peakMiB = Math.max(figures.peakMiB, Math.ceil((100 * used) / MIB) / 100);
      figures.filesMiB = Math.max(figures.filesMiB, Math.ceil(bytesIn(store) / MIB));
    }),
    every(1, async (nth) => {
      const posted = await loop
        .post({ channel: 'noise', text: 'x'.repeat(nth % 20 ? 1 : 200_000) })
        .catch(({ message }) => {
          if (message.includes('--max-store')) figures.loopRefused++;
        });
      // Nobody reads for `away`, so it stays at its quota.
      if (posted) isAtQuota = ++figures.looped >= QUOTA;
    }),
    every(100, (nth) => {
      for (const subject of ['cotal.main.chat.local.stock.noise', '$KV.cotal_presence_main.local.stock']) {
        const head = headers();
        head.set('Nats-Batch-Id', `open${Math.floor(nth / 200)}`);
        head.set('Nats-Batch-Sequence', `${(nth % 200) + 1}`);
        stock.publish(subject, 'x'.repeat(500_000), { headers: head });
      }
      if (nth % 200 === 0) figures.batches += 2;
    }),
    ...quiet.map((sender) => {
      let urgent = 0;
      return every(100, async (nth) => {
        const isUrgent = isAtQuota && nth % 10 === 0 && urgent++ < ALLOWANCE;
        const text = `${sender.name}-${nth}`;
        const posted = await sender.post({ channel: isUrgent ? 'urgent' : 'news', text }).catch(() => {});
        if (!posted) return void figures.refused++;
        owed.add(text);
        figures.acknowledged++;
        if (isUrgent) figures.atQuota++;
      });
    }),
  ]);

  worker.kill('SIGTERM');
  await worker.ended;
  const { facts } = (await ws.run(['doctor', '--json'])).json();
  const parked = facts.find(({ name }) => name === 'delivery.parked').value?.[0]?.count ?? 0;
  const missing = () => [...owed].filter((text) => !arrived.has(text));
  const hasAll = async (): Promise<boolean> => {
    const { stdout } = await ws.run(['inbox', '--confirm', '--as', 'away', '--json']);
    for (const [text] of stdout.matchAll(/quiet\d+-\d+/g)) arrived.add(text);
    return missing().length === 0;
  };
  await until(hasAll, 'posts are missing', 120_000).catch(() => {});
  const result = { maxStoreMiB: MAX_STORE_MIB, ...figures, parked, missing: missing().length };
  process.stdout.write(`${JSON.stringify(result, undefined, 1)}\n`);
  const { peakMiB, acknowledged, atQuota } = result;
  const holds = peakMiB <= MAX_STORE_MIB && acknowledged >= 1_000 && atQuota > 0 && result.missing === 0;
  process.exitCode = holds && result.parked > 0 && result.loopRefused > 0 ? 0 : 1;
} finally {
  for (const close of closers) await close();
}
