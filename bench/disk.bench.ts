/**
 * Bytes in the broker's store for each byte that is posted to 20 members who are away. `bytesPerByte` is the worst of the
 * cases. `leftPerByte` is what stays once all have read: the history.
 */
import { randomBytes } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Agent, connectAgent } from '../src/client/client.ts';
import { streams } from '../src/domain/wire/subjects.ts';
import { credsText } from '../src/services/credential.ts';

import { countIn } from '../test/support/delivery/store.ts';
import { startMesh } from '../test/support/mesh.ts';
import { until } from '../test/support/until.ts';
import type { Asked, Bench } from './bench.ts';
import { startDaemon } from './child.ts';
import { rounded } from './figures.ts';

const MEMBERS = 20;
const CHANNEL = 'logs';
const CASES = [
  { name: '20 of 1 MB', posts: 20, bytes: 1_000_000 },
  { name: '200 of 100 KB', posts: 200, bytes: 100_000 },
];
const PATIENCE_MS = 120_000;

const sizeOf = (folder: string): number =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((each) => each.isFile())
    .reduce(
      (sum, { parentPath, name }) => sum + (statSync(join(parentPath, name), { throwIfNoEntry: false })?.size ?? 0),
      0,
    );

async function measure({ posts, bytes }: { posts: number; bytes: number }, { say }: Asked) {
  const mesh = await startMesh();
  const daemon = await startDaemon(mesh);
  const agents: Agent[] = [];
  try {
    for (let n = 0; n <= MEMBERS; n++) {
      const { credential } = await mesh.addAgent({ name: `m${n}`, read: [CHANNEL], post: [CHANNEL] });
      const connect = () => connectAgent({ url: mesh.url, creds: credsText(credential) });
      if (n > 0) {
        const joining = await connect();
        await until(async () => (await joining.join(CHANNEL)).state === 'durable', 'the join is granted');
        await joining.close();
      }
      agents.push(await connect());
    }
    const [sender, ...members] = agents;
    const store = join(mesh.root, '.cotal', 'broker', 'store');
    const before = sizeOf(store);
    const perByte = (): number => rounded((sizeOf(store) - before) / (posts * bytes));
    say(`posting ${posts} times ${bytes} bytes`);
    for (let n = 0; n < posts; n++)
      await sender?.post({ channel: CHANNEL, text: randomBytes(bytes / 2).toString('hex') });
    for (const member of members) {
      const isWaiting = async () => {
        const { pending, handedOff } = await member.pendingCount();
        return pending === posts && handedOff >= Math.floor(2 ** 20 / bytes);
      };
      await until(isWaiting, () => member.pendingCount(), PATIENCE_MS);
    }
    const bytesPerByte = perByte();
    let unread = posts * MEMBERS;
    for (const member of members) {
      say(`${member.name} reads`);
      for await (const post of member.read()) if ((await post.confirm()).kind === 'confirmed') unread--;
    }
    const connection = await mesh.connect('delivery');
    await until(
      async () => (await countIn(connection, streams(mesh.space).inbox)) === 0,
      'INBOX is empty',
      PATIENCE_MS,
    );
    return { bytesPerByte, leftPerByte: perByte(), unread };
  } finally {
    await Promise.all(agents.map((agent) => agent.close()));
    await daemon.stop();
    await mesh.dispose();
  }
}

export const bench: Bench = {
  run: async (asked) => {
    const cases: Record<string, Awaited<ReturnType<typeof measure>>> = {};
    for (const { name, posts, bytes } of CASES)
      cases[name] = await measure({ posts: asked.quick ? posts / 10 : posts, bytes }, asked);
    return {
      bytesPerByte: Math.max(...Object.values(cases).map(({ bytesPerByte }) => bytesPerByte)),
      members: MEMBERS,
      cases,
    };
  },
};
