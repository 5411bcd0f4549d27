/**
 * `cotal pending`: shows how many posts are pending for each agent, and for one agent on which channels. Without a daemon,
 * or while it cannot fan out posts, the number is unknown, which is not the same as zero.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { shareText } from '../../domain/storage/sender-share.ts';
import type { ArgsOf, DataOf } from '../../domain/wire/rail.ts';
import { attendanceText } from '../../domain/wire/reports.ts';
import { askAdmin, whyNot } from '../shared/admin-rail.ts';
import { postNumber } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { type Opened, principalNamed, withConnection } from '../shared/open-mesh.ts';
import { aligned, plural, printRows } from '../shared/table.ts';
import { printPendingFor } from './pending-post.ts';

type Owed = DataOf<'owed'>['members'][number];

export const define: Define = (command, frame) => {
  command.option('--post <seq>', 'list the members for whom this post is pending or parked', postNumber('--post'));
  command.argument('[name]', 'only this agent, by channel (default: all that have pending posts)').action(
    frame.action<[name: string | undefined, options: { post?: number }]>(async (call, name, { post }) => {
      const { out } = call;
      const workspace = call.workspace();
      const principal = name === undefined ? undefined : principalNamed(name, workspace);
      const { space } = workspace;
      if (post !== undefined) {
        return withConnection(workspace, 'manager', (opened) =>
          printPendingFor(out, { ...opened, space }, post, principal),
        );
      }
      const { read, backlog } = await withConnection(workspace, 'manager', async (opened) => {
        const read = await readOwed(opened, space, principal);
        const isAny =
          principal !== undefined && read.kind === 'read' && read.members.some(({ pending }) => pending > 0);
        const answer = isAny ? await askAdmin({ ...opened, space }, 'backlogOf', { principal }) : undefined;
        return { read, backlog: answer?.kind === 'answered' ? answer.data : undefined };
      });
      if (read.kind === 'unknown') {
        const { reason } = read;
        const unknown = { pending: null, handedOff: null, oldestAgeMs: null, givenUp: null, reason };
        out.answer(
          { member: principal ?? null, ...unknown },
          `${out.paint('yellow', '!')} unknown how many posts are pending${principal === undefined ? '' : ` for ${principal}`}: ${reason}`,
        );
        return 1;
      }
      // The store still has entries of a busy member that has confirmed them all.
      const listed = read.members.filter((owed) => principal !== undefined || hasAny(owed));
      const rows = listed.map(({ member, ...owed }) => {
        const uid = member.slice(member.lastIndexOf('.') + 1);
        const owner = member.slice(0, member.lastIndexOf('.'));
        return {
          record: { member: owner, lifecycleUid: uid, ...owed, ...backlog },
          cells: [out.paint('bold', owner), textOf(owed)],
        };
      });
      printRows(out, rows);
      if (backlog !== undefined) out.text(backlogText(backlog));
      if (rows.length === 0) out.text('no posts are pending');
      return 0;
    }),
  );
  examples(command, 'cotal pending', 'cotal pending bob --json', 'cotal pending --post 1207');
};

function backlogText({ channels, omitted, lastSeq, sender }: DataOf<'backlogOf'>): string {
  const main = sender && shareText(sender);
  const lines = aligned(channels.map(({ channel, pending }, at) => [channel, `${pending}`, (at === 0 && main) || '']));
  if (omitted > 0) lines.push(`and ${plural(omitted, 'further channel')}`);
  return [...lines, `the newest post of the space is #${lastSeq}`].map((line) => `  ${line.trimEnd()}`).join('\n');
}

const hasAny = ({ pending, givenUp, parked, shortfall }: Owed): boolean =>
  pending + givenUp + (parked ?? 0) > 0 || shortfall !== undefined;

type Read = { kind: 'read'; members: Owed[] } | { kind: 'unknown'; reason: string };

export async function readOwed({ connection, credential }: Opened, space: string, principal?: string): Promise<Read> {
  const members: Owed[] = [];
  for (;;) {
    const after = members.at(-1)?.member;
    const args: ArgsOf<'owed'> = {
      ...(principal === undefined ? {} : { principal }),
      ...(after === undefined ? {} : { after }),
    };
    const answer = await askAdmin({ connection, credential, space }, 'owed', args);
    if (answer.kind === 'refused' && answer.code !== 'rail.uncopied') {
      throw new Plane3Error('rail.refused', { op: 'owed', reason: answer.message, code: answer.code });
    }
    if (answer.kind !== 'answered') return { kind: 'unknown', reason: whyNot(answer) };
    members.push(...answer.data.members);
    if (!answer.data.more || answer.data.members.length === 0) return { kind: 'read', members };
  }
}

function textOf({
  pending,
  handedOff,
  oldestAgeMs,
  givenUp,
  shortfall,
  blocked,
  parked,
  readers,
  running,
  listening,
  unwakeable,
}: Omit<Owed, 'member'>): string {
  const waiting = pending <= handedOff ? '' : `, ${pending - handedOff} of them not handed off yet`;
  const age = oldestAgeMs === null ? '' : `, the oldest for ${Math.round(oldestAgeMs / 1000)} s`;
  const given = givenUp === 0 ? '' : `; ${givenUp} kept until its permissions can be found`;
  const short = shortfall === undefined ? '' : `; ${shortfall.count} missed, because its quota was reached`;
  const stuck = blocked ? `; blocked: it has read ${handedOff} without confirming them, and gets no later post` : '';
  const who =
    pending === 0 && !readers && !listening
      ? ''
      : `; ${attendanceText({ readers, running, listening, unwakeable }, pending)}`;
  return `${pending === 0 ? 'nothing' : pending} pending${waiting}${age}${who}${given}${short}${stuck}${parked ? `; ${parked} parked` : ''}`;
}
