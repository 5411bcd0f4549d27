/** Answers what a sender asks before and after a post. */
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { readPost } from '../../../domain/wire/message.ts';
import type { postingOps } from '../../../domain/wire/ops/posting.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { answered } from '../../silence.ts';
import { noKeys } from '../epoch-keys.ts';
import { type Handlers, ofProcess, type RequestPorts } from '../operation.ts';
import type { Aside } from '../read-turns.ts';
import { briefly, ROUTED_MS } from '../short-waits.ts';

export const postingHandlers: Handlers<typeof postingOps> = {
  postRecipients: { caller: 'principal', keys: noKeys, answer: postRecipients },
  roomFor: ofProcess('roomFor'),
  writerFloor: { keys: noKeys, answer: async ({ writer }) => ({ floor: writer.floor }) },
};

async function postRecipients(
  ports: RequestPorts,
  principal: string,
  { channel, seq }: ArgsOf<'postRecipients'>,
  aside: Aside,
): Promise<DataOf<'postRecipients'>> {
  const { posts, index, writer, space } = ports;
  const page = answered(await posts.page({ channel, sender: principal, after: seq - 1, limit: 1 }));
  const post = page.posts.find((each) => each.seq === seq);
  const read = post && readPost(space, post.subject, post.data);
  if (read?.kind !== 'post' || read.principal !== principal) {
    throw new Plane3Error('rail.bad-args', { op: 'postRecipients', reason: `seq ${seq} is no post of ${principal}` });
  }
  const recipients = index.recipients(read.message, principal, seq);
  const members = index.route(read.message, principal, seq).targets.map(({ key }) => key);
  const overQuota = await writer.overQuota(seq, members, (settled) => aside(briefly(ports, settled, ROUTED_MS)));
  return overQuota === 0 ? recipients : { ...recipients, count: Math.max(0, recipients.count - overQuota), overQuota };
}
