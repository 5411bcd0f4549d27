/** `cotal channel list`: lists every channel that was configured or has posts or members, with its class. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { terminalText } from '../../domain/terminal-text.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { CHANNEL_DEFAULTS, type ChannelRow, channelRowSchema, effectiveClass } from '../../domain/wire/rows.ts';
import { buckets, readChatSubject, streams } from '../../domain/wire/subjects.ts';
import { durableMembers } from '../../manager/members.ts';
import { describeFailure } from '../../services/nats/connection/driver-errors.ts';
import { listKeys, readRow } from '../../services/nats/rows/rows.ts';
import { StreamStore } from '../../services/nats/streams/stream-store.ts';
import { gatedBroker } from '../shared/admin-rail.ts';
import { type Define, examples } from '../shared/frame.ts';
import { type Opened, withConnection } from '../shared/open-mesh.ts';
import { plural, printRows } from '../shared/table.ts';

export const define: Define = (command, frame) => {
  command.action(
    frame.action(async (call) => {
      const { out } = call;
      const workspace = call.workspace();
      const { space } = workspace;
      const [rows, [posts, memberships]] = await Promise.all([
        withConnection(workspace, 'provisioner', (opened) => rowsOf(opened, space)),
        withConnection(workspace, 'manager', (opened) =>
          Promise.all([postsOf(opened, space), durableMembers({ connection: opened.connection, space })]),
        ),
      ]);
      const joined = Map.groupBy(memberships, ({ channel }) => channel);
      const defaults = rows.get(CHANNEL_DEFAULTS);
      const names = [...new Set([...rows.keys(), ...posts.keys(), ...joined.keys()])]
        .filter((name) => name !== CHANNEL_DEFAULTS)
        .sort();
      const listed = [CHANNEL_DEFAULTS, ...names].map((channel) => {
        const row = rows.get(channel);
        const isOwn = row?.deliveryClass !== undefined;
        const isDefaults = channel === CHANNEL_DEFAULTS;
        const deliveryClass = effectiveClass(row, defaults);
        const count = posts.get(channel) ?? 0;
        const members = joined.get(channel)?.filter(({ state }) => state !== 'barred').length ?? 0;
        const description = row?.description === undefined ? {} : { description: row.description };
        const record = { channel, class: deliveryClass, own: isOwn, ...(isDefaults ? {} : { posts: count, members }) };
        const cells = [
          out.paint('bold', channel),
          isOwn || isDefaults ? deliveryClass : `${deliveryClass} ${out.paint('dim', '(default)')}`,
          isDefaults ? 'all other channels' : `${plural(count, 'post')}, ${plural(members, 'member')}`,
          terminalText(row?.description ?? '').replaceAll('\n', ' '),
        ];
        return { record: { ...record, ...description }, cells };
      });
      printRows(out, listed);
      return 0;
    }),
  );
  examples(command, 'cotal channel list');
};

const fail = (what: string, failure: { kind: string }): never => {
  throw new Plane3Error('channel.list', { what, reason: describeFailure(failure) });
};

async function rowsOf({ connection }: Opened, space: string): Promise<Map<string, ChannelRow>> {
  const bucket = buckets(space).channels;
  const listed = await listKeys({ connection, bucket, filter: '>' });
  if (listed.kind === 'failed') return fail('the channel rows', listed.failure);
  const rows = new Map<string, ChannelRow>();
  await Promise.all(
    listed.keys.map(async (key) => {
      const read = await readRow({ connection, bucket, key });
      if (read.kind === 'failed') return fail(key, read.failure);
      const row = read.kind === 'found' ? shaped(channelRowSchema, readJson(read.data)) : undefined;
      if (row !== undefined) rows.set(key, row);
    }),
  );
  return rows;
}

/** The number of stored posts of each channel. Ignores subjects that are not those of a channel. */
async function postsOf(opened: Opened, space: string): Promise<Map<string, number>> {
  const filter = `cotal.${space}.chat.>`;
  const listed = await new StreamStore(gatedBroker(opened), streams(space).chat).subjects(filter);
  if (listed.kind !== 'read') return fail('the posts', listed);
  const posts = new Map<string, number>();
  for (const [subject, count] of listed.subjects) {
    const workspace = readChatSubject(space, subject);
    if (workspace !== undefined) posts.set(workspace.channel, (posts.get(workspace.channel) ?? 0) + count);
  }
  return posts;
}
