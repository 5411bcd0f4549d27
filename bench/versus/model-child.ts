/**
 * The model's daemon: node bench/versus/model-child.ts <server> <members>. For the posts that wait it stores an entry for
 * each member, makes one request in place of reading permissions, and stores a copy for each member.
 */
import { type JsMsg, jetstream } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { BATCH_MAX, FEW_MESSAGES, publishBatch, publishEach } from '../../src/services/nats/streams/batch.ts';

const [servers = '', members = ''] = process.argv.slice(2);
const connection = await connect({ servers });
const timeoutMs = 30_000;

async function store(family: string, posts: readonly JsMsg[]): Promise<void> {
  const all = posts.flatMap(({ data }) =>
    Array.from({ length: Number(members) }, (_, member) => ({ subject: `${family}.${member}`, data })),
  );
  const areFew = all.length <= FEW_MESSAGES;
  while (all.length > 0) {
    const asked = { connection, messages: all.splice(0, BATCH_MAX), timeoutMs };
    const outcomes = areFew ? await publishEach(asked) : [await publishBatch(asked)];
    if (outcomes.some(({ kind }) => kind !== 'stored')) throw new Error(`not stored: ${JSON.stringify(outcomes)}`);
  }
}

const waiting: JsMsg[] = [];
let isBusy = false;
async function deliver(): Promise<void> {
  while (waiting.length > 0) {
    const posts = waiting.splice(0);
    await store('entry', posts);
    await connection.request('$JS.API.STREAM.INFO.ROWS', '', { timeout: timeoutMs });
    await store('copy', posts);
    for (const post of posts) post.ack();
  }
  isBusy = false;
}

const writer = await jetstream(connection).consumers.get('POSTS', 'writer');
await writer.consume({
  callback: (post) => {
    waiting.push(post);
    if (!isBusy) setImmediate(deliver);
    isBusy = true;
  },
});
process.on('disconnect', () => process.exit(0));
process.send?.('ready');
