/** `cotal channel set`: changes a channel's class, and waits until the delivery daemon uses it. */
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { typedChannel } from '../domain/names.ts';
import { readJson, shaped } from '../domain/wire/message.ts';
import { CHANNEL_DEFAULTS, channelRowSchema, type DeliveryClass } from '../domain/wire/rows.ts';
import { buckets } from '../domain/wire/subjects.ts';
import { wordsOfFailure } from '../services/nats/connection/driver-errors.ts';
import { readRow, writeRow } from '../services/nats/rows/rows.ts';
import { askAdmin, whyNot } from './admin-rail.ts';
import { oneOf } from './flags.ts';
import { type Define, examples } from './frame.ts';
import { type Opened, withRights } from './open-mesh.ts';

interface Options {
  readonly class: DeliveryClass;
  readonly description?: string;
}

/** How often to try when other writes come first. */
const ATTEMPTS = 5;

export const define: Define = (command, frame) => {
  command
    .argument(
      '<channel>',
      `the channel, or ${CHANNEL_DEFAULTS} for all channels that were not set themselves`,
      (text) => (text === CHANNEL_DEFAULTS ? text : typedChannel(text)),
    )
    .requiredOption(
      '--class <class>',
      'durable: members get every post, also later; live: only while they are connected',
      oneOf('--class', ['durable', 'live']),
    )
    .option('--description <text>', 'what the channel is for')
    .action(
      frame.action<[channel: string, options: Options]>(async (call, channel, options) => {
        const { out } = call;
        const place = call.place();
        const { space } = place;
        const revision = await withRights(place, 'provisioner', (opened) => setRow(opened, space, channel, options));
        const answer = await withRights(place, 'manager', (opened) =>
          out.waiting(
            'waiting for the delivery daemon',
            askAdmin({ ...opened, space }, 'channelSeen', { channel, revision }),
          ),
        );
        const seen = answer.kind === 'answered';
        const reason = seen ? {} : { reason: whyNot(answer) };
        const name = channel === CHANNEL_DEFAULTS ? 'channels that were not set themselves are' : `${channel} is`;
        out.answer(
          { channel, class: options.class, revision, seen, ...reason },
          seen
            ? `${out.paint('green', '✓')} ${name} now ${options.class}`
            : `${out.paint('yellow', '!')} ${name} now ${options.class}, but the change has no effect yet: ${reason.reason}`,
        );
        return 0;
      }),
    );
  examples(
    command,
    'cotal channel set team.general --class durable',
    `cotal channel set ${CHANNEL_DEFAULTS} --class live`,
  );
};

/** Changes the class in the channel's row and keeps its other fields. Returns the row's revision. */
async function setRow({ connection }: Opened, space: string, channel: string, options: Options): Promise<number> {
  const bucket = buckets(space).channels;
  const fail = (reason: { kind: string }): never => {
    throw new Plane3Error('channel.set', { channel, reason: wordsOfFailure(reason) });
  };
  for (let attempt = 1; ; attempt++) {
    const read = await readRow({ connection, bucket, key: channel });
    if (read.kind === 'failed') return fail(read.failure);
    const before = read.kind === 'found' ? shaped(channelRowSchema, readJson(read.data)) : {};
    if (before === undefined) return fail({ kind: 'its current settings are invalid' });
    const { class: deliveryClass, description } = options;
    const value = { ...before, deliveryClass, ...(description === undefined ? {} : { description }) };
    const written = await writeRow({ connection, bucket, key: channel, value, expect: read.revision });
    if (written.kind === 'stored') return written.revision;
    if (written.kind !== 'conflict' || attempt === ATTEMPTS) return fail(written);
  }
}
