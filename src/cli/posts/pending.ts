/**
 * `cotal pending`: shows how many posts are pending for each agent, and for one agent on which channels. Without a daemon,
 * or while it cannot fan out posts, the number is unknown, which is not the same as zero.
 */

import { isHostedChannel } from '../../domain/client/addressed.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { shareText } from '../../domain/storage/sender-share.ts';
import { ageText } from '../../domain/times.ts';
import { agentOf, type Judged, judged, needsLook, runText, vanishedText, worstFirst } from '../../domain/verdict.ts';
import type { ArgsOf, DataOf } from '../../domain/wire/rail.ts';
import { attendanceText } from '../../domain/wire/reports.ts';
import { agentCredsPath } from '../../services/local/keys/mint.ts';
import { askAdmin, whyNot } from '../shared/admin-rail.ts';
import { namedOnce, unknownAgent } from '../shared/agent-names.ts';
import { postNumber } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { type Opened, principalNamed, withConnection } from '../shared/open-mesh.ts';
import { aligned, plural } from '../shared/table.ts';
import { verdictCells } from '../shared/verdict-text.ts';
import type { Workspace } from '../shared/workspace.ts';
import { printPendingFor } from './pending-post.ts';

type Owed = DataOf<'owed'>['members'][number];

export const define: Define = (command, frame) => {
  command.option('--post <seq>', 'list the members for whom this post is pending or parked', postNumber('--post'));
  command.option('--as <name>', 'the same as the argument');
  command.argument('[name]', 'only this agent, by channel (default: all that have pending posts)').action(
    frame.action<[name: string | undefined, options: { post?: number; as?: string }]>(
      async (call, typed, { post, as }) => {
        const name = namedOnce('cotal pending', typed, as);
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
          const read = await readOwed(opened, workspace, principal);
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
        const members = read.members.filter((owed) => principal !== undefined || hasAny(owed));
        const listed = members.map(judged);
        printAgents(call, out.json ? listed : listed.sort(worstFirst), principal !== undefined, backlog);
        if (listed.length === 0) out.text('no posts are pending');
        return 0;
      },
    ),
  );
  examples(command, 'cotal pending', 'cotal pending bob --json', 'cotal pending --post 1207');
};

/** @param isNamed Whether the command named one agent. `backlog` is that agent's, and is undefined otherwise. */
function printAgents(
  { out, shared }: Call,
  agents: readonly Judged[],
  isNamed: boolean,
  backlog?: DataOf<'backlogOf'>,
): void {
  const principalIn = ({ member }: Owed): string => member.slice(0, member.lastIndexOf('.'));
  const lines = aligned(agents.map((agent) => [out.paint('bold', principalIn(agent)), textOf(agent)]));
  for (const [n, agent] of agents.entries()) {
    const lifecycleUid = agent.member.slice(agent.member.lastIndexOf('.') + 1);
    out.answer({ ...agent, member: principalIn(agent), lifecycleUid, ...backlog }, lines[n] ?? '');
    const printedBy = isNamed ? `cotal pending ${agentOf(agent)}` : 'cotal pending';
    const [mark, text, command] = verdictCells(out, agent.verdict, shared, printedBy);
    if (needsLook(agent)) out.text(`  ${mark} ${text}  ${command}`.trimEnd());
    if (backlog === undefined) continue;
    out.text(backlogText(backlog));
    for (const line of postLines(agent, backlog)) out.text(`  ${line}`);
  }
}

function postLines(agent: Judged, { firstWaiting: first }: DataOf<'backlogOf'>): string[] {
  const runs = (agent.runs ?? []).map((run) => runText(agent, run));
  if (first === undefined) return runs;
  const which = agent.running === undefined ? 'oldest' : 'first queued';
  const number = isHostedChannel(first.channel) ? '' : `#${first.seq} `;
  return [...runs, `the ${which} post is ${number}on ${first.channel}, ${ageText(first.ageMs)} old`];
}

function backlogText({ channels, omitted, lastSeq, sender }: DataOf<'backlogOf'>): string {
  const main = sender && shareText(sender);
  const lines = aligned(channels.map(({ channel, pending }, at) => [channel, `${pending}`, (at === 0 && main) || '']));
  if (omitted > 0) lines.push(`and ${plural(omitted, 'further channel')}`);
  return [...lines, `the newest post of the space is #${lastSeq}`].map((line) => `  ${line.trimEnd()}`).join('\n');
}

const hasAny = ({ pending, givenUp, parked = 0, waitingJobs = 0, shortfall }: Owed): boolean =>
  pending + givenUp + parked + waitingJobs > 0 || shortfall !== undefined;

type Read = { kind: 'read'; members: Owed[] } | { kind: 'unknown'; reason: string };

export async function readOwed(
  { connection, credential }: Opened,
  workspace: Workspace,
  principal?: string,
): Promise<Read> {
  const { space } = workspace;
  const members: Owed[] = [];
  for (;;) {
    const after = members.at(-1)?.member;
    const args: ArgsOf<'owed'> = {
      ...(principal === undefined ? {} : { principal }),
      ...(after === undefined ? {} : { after }),
    };
    const answer = await askAdmin({ connection, credential, space }, 'owed', args);
    if (answer.kind === 'refused' && answer.code === 'rail.no-lifecycle' && principal !== undefined) {
      throw unknownAgent('owed', answer, agentCredsPath(workspace, principal));
    }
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
  shortfall,
  behind,
  readers,
  running,
  listening,
  unwakeable,
  vanishedMs,
  waitingJobs,
}: Omit<Owed, 'member'>): string {
  const waiting = pending <= handedOff ? '' : `, ${pending - handedOff} of them not handed off yet`;
  const age = oldestAgeMs === null ? '' : `, the oldest for ${Math.round(oldestAgeMs / 1000)} s`;
  // Until the member has caught up, its verdict says this.
  const short = shortfall === undefined || behind ? '' : `; ${shortfall.count} missed, because its quota was reached`;
  const who =
    pending === 0 && !readers && !listening
      ? ''
      : `; ${attendanceText({ readers, running, listening, unwakeable }, pending)}${vanishedText({ readers, listening, vanishedMs })}`;
  const jobs = waitingJobs ? `; ${plural(waitingJobs, 'job')} waiting for an answer` : '';
  return `${pending === 0 ? 'nothing' : pending} pending${waiting}${age}${who}${short}${jobs}`;
}
