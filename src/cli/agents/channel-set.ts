/** `cotal channel set`: changes a channel's description, or its class for later posts, and waits until the delivery daemon knows it. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { typedChannel } from '../../domain/names.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { CHANNEL_DEFAULTS, channelRowSchema, type DeliveryClass } from '../../domain/wire/rows.ts';
import { buckets, streams } from '../../domain/wire/subjects.ts';
import { withClass } from '../../domain/writer/classes.ts';
import { describeFailure } from '../../services/nats/connection/driver-errors.ts';
import { readRow, writeRow } from '../../services/nats/rows/rows.ts';
import { StreamStore } from '../../services/nats/streams/stream-store.ts';
import { askAdmin, gatedBroker, whyNot } from '../shared/admin-rail.ts';
import { oneOf } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { type Opened, withConnection } from '../shared/open-mesh.ts';
import type { Output } from '../shared/output.ts';

interface Options {
  readonly class?: DeliveryClass;
  readonly description?: string;
}

export const LIVE_MEANS = 'a post reaches only the agents that are subscribed at that moment, and those that it is for';
/** A join of a live channel leaves no row. */
const DURABLE_MEANS =
  'a post reaches every member; an agent that joined while it was live becomes one when it next reads or joins';

/** How often to try when other writes come first. */
const ATTEMPTS = 5;

export const define: Define = (command, frame) => {
  command
    .argument(
      '<channel>',
      `the channel, or ${CHANNEL_DEFAULTS} for all channels that were not set themselves`,
      (text) => (text === CHANNEL_DEFAULTS ? text : typedChannel(text)),
    )
    .option(
      '--class <class>',
      'durable: members get every post, also later; live: only while they are connected',
      oneOf('--class', ['durable', 'live']),
    )
    .option('--description <text>', 'what the channel is for; no secret, since every agent can read it')
    .action(
      frame.action<[channel: string, options: Options]>(async (call, channel, options) => {
        const { out } = call;
        if (options.class === undefined && options.description === undefined) {
          const reason = 'give --class, --description or both';
          throw new Plane3Error('cli.usage', { reason, command: 'cotal channel set' });
        }
        const workspace = call.workspace();
        const { space } = workspace;
        const { revision, answer } = await withConnection(workspace, 'manager', async (manager) => {
          const revision = await withConnection(workspace, 'provisioner', (provisioner) =>
            setRow({ manager, provisioner }, space, channel, options),
          );
          const asked = askAdmin({ ...manager, space }, 'channelSeen', { channel, revision });
          return { revision, answer: await out.waiting('waiting for the delivery daemon', asked) };
        });
        const seen = answer.kind === 'answered';
        const reason = seen ? {} : { reason: whyNot(answer) };
        const deliveryClass = options.class ?? (seen ? answer.data.class : null);
        const text =
          options.class === undefined
            ? `${out.paint('green', '✓')} ${channel} has its new description`
            : classText(out, channel, options.class, reason.reason);
        out.answer({ channel, class: deliveryClass, revision, seen, ...reason }, text);
        return 0;
      }),
    );
  examples(
    command,
    'cotal channel set team.general --class durable',
    "cotal channel set team.general --description 'news for everybody'",
    `cotal channel set ${CHANNEL_DEFAULTS} --class live`,
  );
};

function classText(out: Output, channel: string, deliveryClass: DeliveryClass, whyUnseen: string | undefined): string {
  const name = channel === CHANNEL_DEFAULTS ? 'channels that were not set themselves are' : `${channel} is`;
  const change = `${name} now ${deliveryClass}`;
  return whyUnseen === undefined
    ? `${out.paint('green', '✓')} ${change}\n  From now on, ${deliveryClass === 'live' ? LIVE_MEANS : DURABLE_MEANS}.`
    : `${out.paint('yellow', '!')} ${change} for later posts, but the change was not seen yet: ${whyUnseen}`;
}

/** Changes the given fields of the channel's row and keeps the others. Returns the row's revision. */
async function setRow(
  as: { manager: Opened; provisioner: Opened },
  space: string,
  channel: string,
  options: Options,
): Promise<number> {
  const { connection } = as.provisioner;
  const bucket = buckets(space).channels;
  const fail = (reason: { kind: string }): never => {
    throw new Plane3Error('channel.set', { channel, reason: describeFailure(reason) });
  };
  for (let attempt = 1; ; attempt++) {
    const read = await readRow({ connection, bucket, key: channel });
    if (read.kind === 'failed') return fail(read.failure);
    const before = read.kind === 'found' ? shaped(channelRowSchema, readJson(read.data)) : {};
    if (before === undefined) return fail({ kind: 'its current settings are invalid' });
    const { class: deliveryClass, description } = options;
    const chat = await new StreamStore(gatedBroker(as.manager), streams(space).chat).info();
    if (chat.kind !== 'reply') return fail(chat);
    const value = {
      ...(deliveryClass === undefined ? before : withClass(before, deliveryClass, chat.value.state.last_seq)),
      ...(description === undefined ? {} : { description }),
    };
    const written = await writeRow({ connection, bucket, key: channel, value, expect: read.revision });
    if (written.kind === 'stored') return written.revision;
    if (written.kind !== 'conflict' || attempt === ATTEMPTS) return fail(written);
  }
}
