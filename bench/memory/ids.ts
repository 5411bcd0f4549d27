/**
 * The broker's memory at a steady 1,000 copies a second to 20 members, with strict durability. It remembers the ids of
 * posts for two hours, so that many are stored first, on a channel without members. The figure is the highest resident
 * set after the ids of entries have begun to expire.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { MSG_ID_BYTES } from '../../src/client/posting/posting.ts';
import { ENTRY_IDS_MS, POST_IDS_MS } from '../../src/domain/wire/layout.ts';
import type { Asked } from '../bench.ts';
import { median, mib } from '../figures.ts';
import { heldBy } from '../processes.ts';
import { rest } from '../scale/copying.ts';
import { MEMBERS, underLoad } from '../soak/under-load.ts';
import { connectAllowed, postAll, posts } from '../space.ts';

const POSTS_PER_SECOND = 1_000 / MEMBERS;
const SAMPLES = 100;
const AT_ONCE = 5_000;

export const withIds = ({ quick, say, at }: Asked) =>
  underLoad(async ({ space, daemon, load }) => {
    const share = quick ? 0.05 : 1;
    const sender = await connectAllowed(space, [`cotal.${space.mesh.space}.chat.>`]);
    for (let n = 0; n < (share * POSTS_PER_SECOND * POST_IDS_MS) / 1_000; n += AT_ONCE) {
      const earlier = posts(space.mesh.space, { channel: 'earlier', count: AT_ONCE, bytes: 200 });
      await postAll(
        sender,
        earlier.map((post) => ({ ...post, msgId: randomBytes(MSG_ID_BYTES).toString('base64url') })),
      );
      await rest(space, daemon);
    }
    const [end, began] = [new AbortController(), performance.now()];
    const posting = load.keep(POSTS_PER_SECOND, end.signal);
    const samples: number[] = [];
    while (samples.length < SAMPLES) {
      await Promise.race([pause((share * 2 * ENTRY_IDS_MS) / SAMPLES), posting]);
      await load.look();
      at(samples.push(mib(heldBy(space.mesh.pid()).rss)) / SAMPLES);
      say(`${samples.at(-1)} MiB, ${load.posted * MEMBERS - load.surfaced} copies under way`);
    }
    const copiesPerSecond = Math.round((load.surfaced * 1_000) / (performance.now() - began));
    end.abort();
    await posting;
    const level = samples.slice(SAMPLES / 2);
    return {
      brokerMiB: Math.max(...level),
      medianMiB: median(level),
      copiesPerSecond,
      notSurfaced: await load.drain(120_000),
    };
  });
