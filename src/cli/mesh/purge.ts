/** `cotal purge`: removes posts from the history and from every member. Without `--yes` it only shows them. */
import { existsSync } from 'node:fs';
import { LIFE_S } from '../../domain/auth/profiles.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { typedChannel } from '../../domain/names.ts';
import { sizeText } from '../../domain/sizes.ts';
import type { UsageTable } from '../../domain/storage/holding.ts';
import type { Selection } from '../../domain/storage/purge-plan.ts';
import type { ArgsOf } from '../../domain/wire/rail.ts';
import { buckets, LEASE_KEY } from '../../domain/wire/subjects.ts';
import { damagedFolder } from '../../services/local/workspace/workspace.ts';
import { isPatient, untilAnswered } from '../../services/nats/connection/patient.ts';
import { readRow } from '../../services/nats/rows/rows.ts';
import { type PurgePorts, planPurge, purge } from '../../services/storage/purge.ts';
import { limitOnce } from '../../services/storage/store-limit.ts';
import { askAdmin, gatedBroker, whyNot } from '../shared/admin-rail.ts';
import { nonEmpty, postNumber } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { type Opened, principalNamed, withConnection } from '../shared/open-mesh.ts';
import type { Progress } from '../shared/progress.ts';
import { removeConfirmed } from '../shared/remove-confirmed.ts';
import { plural } from '../shared/table.ts';
import type { Workspace } from '../shared/workspace.ts';
import { usageText } from './usage-text.ts';

/** About three seconds, in which a standby takes a lease that was released. */
const LEASE_READS = 12;

const MAY_HOLD_IT = [
  'agents that have read it or are reading now, and replies that quote it',
  'backups, and the files in which cotal mcp keeps long posts',
  "the broker's files: as a copy that was confirmed earlier, until its file is rewritten, and in a cluster's logs",
  'the disk below the file system, and its snapshots',
];

function mayHoldIt(root: string): string[] {
  const folder = damagedFolder(root);
  return existsSync(folder) ? [...MAY_HOLD_IT, `the damaged files in ${folder}, which you may delete`] : MAY_HOLD_IT;
}

export const define: Define = (command, frame) => {
  command
    .option('--sender <name>', 'the posts of this agent, also of a retired one', nonEmpty('--sender'))
    .option('--channel <channel>', 'the posts of this channel', typedChannel)
    .option('--post <seq>', 'the post with this number; its bytes are overwritten', postNumber('--post'))
    .option('--id <id>', 'with --post: which of the hosted messages with that number', nonEmpty('--id'))
    .option('--yes', 'remove them; without it, they are only shown')
    .action(
      frame.action(async (call, { yes = false, ...given }: Selection & { yes?: boolean }) => {
        const { out } = call;
        const { sender, channel, post, id } = given;
        if (id !== undefined && post === undefined) {
          throw new Plane3Error('cli.usage', { reason: '--id needs --post', command: 'cotal purge' });
        }
        if ((sender ?? channel ?? post) === undefined) {
          throw new Plane3Error('cli.usage', { reason: 'give --sender, --channel or --post', command: 'cotal purge' });
        }
        const workspace = call.workspace();
        const selection: Selection = {
          ...(sender === undefined ? {} : { sender: principalNamed(sender, workspace) }),
          ...(channel === undefined ? {} : { channel }),
          ...(post === undefined ? {} : { post }),
          ...(id === undefined ? {} : { id }),
        };
        const { total, rows } = await out.waiting('reading the store', async (progress) => {
          await removeConfirmed(workspace, progress);
          return (yes ? remove : preview)(workspace, selection, progress);
        });
        const isErased = yes && post !== undefined;
        const holders = mayHoldIt(workspace.root);
        const record = { removed: yes, ...total, rows, ...(isErased && { mayStillHold: holders }) };
        if (rows.length === 0) {
          out.answer(record, `${out.paint('yellow', '!')} no stored post matches`);
          return post === undefined ? 0 : 1;
        }
        const verdict = yes
          ? `${out.paint('green', '✓')} ${isErased ? 'erased' : 'removed'} ${sizeText(total.bytes)}`
          : `would remove ${sizeText(total.bytes)}; members would never get what is pending`;
        out.answer(record, `${usageText(out, rows)}\n${verdict}${outcomesText(total.outcomes, yes)}`);
        if (!yes) out.remark('! nothing was removed: add --yes');
        if (isErased) out.remark(`! if it had a secret, change that. These may still hold it:${listed(holders)}`);
        return yes ? 0 : 1;
      }),
    );
  command.addHelpText('after', '\nOptions that are given together must all match. Without --yes, the exit code is 1.');
  examples(
    command,
    'cotal purge --sender builder',
    'cotal purge --sender builder --channel team.logs --yes',
    'cotal purge --post 1207 --yes',
  );
};

const listed = (lines: readonly string[]): string => lines.map((line) => `\n  - ${line}`).join('');

function outcomesText(count: number, isRemoved: boolean): string {
  if (count === 0) return '';
  const kept = `\n! that includes ${plural(count, 'kept outcome')} of child jobs`;
  return isRemoved
    ? `${kept}: those children run again if their parents do`
    : `${kept}: those children would run again if their parents do; "cotal job ID --cancel" ends a request, and frees its outcomes`;
}

/** Reading a large store, and removing millions of entries, takes longer than other commands. */
const withLongCredential = <T>(
  workspace: Workspace,
  profile: 'storage' | 'manager',
  work: (opened: Opened) => Promise<T>,
): Promise<T> => withConnection(workspace, profile, work, LIFE_S.storage);

async function preview(workspace: Workspace, selection: Selection, progress: Progress['say']): Promise<UsageTable> {
  const plan = await withLongCredential(workspace, 'storage', (opened) =>
    planPurge({ ...workspace, broker: gatedBroker(opened), progress }, selection),
  );
  return plan.usage;
}

/** An election also interrupts the daemon's service. Its lease outlasts that, so without one there is nobody to wait for. */
async function askToDrop(
  manager: Opened & Workspace,
  args: ArgsOf<'dropEntries'>,
  timeoutMs: number,
): Promise<string | undefined> {
  const { connection, space } = manager;
  let absences = 0;
  const attempt = async () => {
    const answer = await askAdmin(manager, 'dropEntries', args);
    const lease =
      answer.kind === 'silent' && isPatient(connection)
        ? await readRow({ connection, bucket: buckets(space).delivery, key: LEASE_KEY })
        : undefined;
    absences = lease?.kind === 'absent' ? absences + 1 : 0;
    return answer;
  };
  const answer = await untilAnswered(
    connection,
    timeoutMs,
    attempt,
    ({ kind }) => (kind === 'silent' || kind === 'refused') && absences < LEASE_READS,
  );
  if (absences === LEASE_READS) return 'no delivery daemon answers, and none holds the lease';
  return answer.kind === 'answered' ? undefined : whyNot(answer);
}

const remove = (workspace: Workspace, selection: Selection, progress: Progress['say']): Promise<UsageTable> =>
  withLongCredential(workspace, 'storage', (storage) =>
    withLongCredential(workspace, 'manager', async (manager) => {
      const broker = gatedBroker(storage);
      const ask: PurgePorts['ask'] = (args) => askToDrop({ ...manager, ...workspace }, args, broker.timeoutMs);
      const removed = await purge({ ...workspace, broker, ask, progress }, selection);
      await limitOnce(workspace, broker);
      return removed;
    }),
  );
