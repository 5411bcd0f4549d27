/**
 * From the start of a daemon until all lanes have recovered, with 100,000 pending posts of 1,000 members. This daemon and
 * that of the first release take turns on the same store. It needs the repository's history.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { bucketStream, buckets, keySubject } from '../src/domain/wire/subjects.ts';
import type { Bench } from './bench.ts';
import { CHECKOUT, startDaemon } from './child.ts';
import { median, rounded } from './figures.ts';
import { heldBy } from './processes.ts';
import { placed } from './scale/backlog.ts';
import { CHANNEL, copying } from './scale/copying.ts';
import { addMembers, type BenchSpace, connectAllowed, openSpace } from './space.ts';

const RELEASE = '2cb570c';

function checkOutRelease(folder: string): string {
  mkdirSync(folder);
  const input = execFileSync('git', ['archive', RELEASE], { cwd: CHECKOUT, maxBuffer: 2 ** 28 });
  execFileSync('tar', ['-x'], { cwd: folder, input });
  symlinkSync(join(CHECKOUT, 'node_modules'), join(folder, 'node_modules'));
  return folder;
}

/** A store of a later format keeps the release's daemon from taking the lease. */
async function lowerFormat(space: BenchSpace): Promise<void> {
  const { streams } = await jetstreamManager(await connectAllowed(space, ['$JS.API.>']), { checkAPI: false });
  const bucket = buckets(space.mesh.space).delivery;
  const released = { subjects: [keySubject(bucket, '>')], subject_transform: undefined };
  await streams.update(bucketStream(bucket), released as never);
}

export const bench: Bench = {
  async run({ quick, say }) {
    const [members, runs] = quick ? [120, 1] : [1_000, 5];
    const space = await openSpace({ durability: 'strict', oneAccount: true });
    const seconds = async (options: Parameters<typeof startDaemon>[1]): Promise<number> => {
      const start = { began: performance.now(), cpuMs: heldBy(space.mesh.pid()).cpuMs, members };
      const daemon = await startDaemon(space.mesh, options);
      return (await placed(space, daemon, start).finally(daemon.stop)).placedS;
    };
    try {
      const checkout = checkOutRelease(join(space.mesh.root, RELEASE));
      await lowerFormat(space);
      await addMembers(space, { channel: CHANNEL, count: members });
      const first = await startDaemon(space.mesh);
      await copying(space, first, { count: 100, members }).finally(first.stop);
      const pairs: { now: number; release: number }[] = [];
      while (pairs.length < runs) {
        // Each daemon gets the young generation that its own launcher gives it.
        pairs.push({ now: await seconds({}), release: await seconds({ checkout, semiSpaceMiB: 4 }) });
        say(JSON.stringify(pairs.at(-1)));
      }
      return {
        recoveryRatio: rounded(median(pairs.map(({ now, release }) => now / release))),
        seconds: median(pairs.map(({ now }) => now)),
        releaseSeconds: median(pairs.map(({ release }) => release)),
      };
    } finally {
      await space.mesh.dispose();
    }
  },
};
