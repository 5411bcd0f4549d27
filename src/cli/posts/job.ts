/** `cotal job`: says what has become of a direct post, or takes it back. */
import type { Agent, Cancelled, Job } from '../../client/client.ts';
import { jobText } from '../../domain/client/job.ts';
import { agentNamed } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { idText } from '../../domain/terminal-text.ts';
import { asAgent, warningsBesidesDaemon } from '../shared/as-agent.ts';
import { nonEmpty } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';

interface Options {
  readonly to: string;
  readonly as?: string;
  readonly cancel?: true;
}

const STATES = `
A job is queued, running, parked, answered, done (without a reply), or gone. The
exit code is 1 if that is unknown, or if --cancel finds nothing to take back.
After a cancel, a run ends within seconds and a waiting "cotal ask" exits 69.`;

export const define: Define = (command, frame) => {
  command
    .argument('<id>', 'the id of the direct post', nonEmpty('the id'))
    .requiredOption('--to <name>', 'the agent that it was sent to', agentNamed)
    .option('--as <name>', 'the agent that sent it (default: any of this workspace)')
    .option('--cancel', 'take it back, if it is queued, running or parked')
    .action(
      frame.action<[id: string, options: Options]>(async (call, id, { to, as, cancel }) => {
        const journal = warningsBesidesDaemon(call.out);
        const senders: { principal: string; uid?: string }[] =
          as === undefined ? await asAgent(call, to, (agent) => agent.sendersOf(id), { journal }) : [{ principal: as }];
        if (senders.length === 0) {
          print(call, null, { id, to, seq: null, state: 'gone', why: 'removed' }, cancel);
          return cancel ? 1 : 0;
        }
        if (cancel && senders.length > 1) {
          const reason = `${senders.map(({ principal }) => principal).join(' and ')} have each sent a job with this id; --as says whose is meant`;
          throw new Plane3Error('cli.usage', { reason, command: 'cotal job' });
        }
        let isWell = true;
        for (const { principal, uid } of senders) {
          const work = async (agent: Agent): Promise<[string, Job]> => [
            agent.principal,
            (uid ?? agent.member.uid) !== agent.member.uid
              ? ofNobody(to, id)
              : await (cancel ? agent.cancel({ to, id }) : agent.job({ to, id })),
          ];
          const [from, job]: [string, Job & Partial<Cancelled>] = await asAgent(call, principal, work, {
            journal,
          }).catch((error: unknown): [string, Job] => {
            if (uid === undefined || !(error instanceof Plane3Error && error.is('agent.no-credential'))) throw error;
            return [principal, ofNobody(to, id)];
          });
          print(call, from, job, cancel);
          isWell &&= cancel ? job.cancelled === true || job.why === 'cancelled' : job.state !== 'unknown';
        }
        return isWell ? 0 : 1;
      }),
    );
  command.addHelpText('after', STATES);
  examples(
    command,
    'cotal job review-17 --to bob --as alice',
    'cotal job review-17 --to bob --as alice --cancel',
    'cotal job review-17 --to bob --json',
  );
};

const ofNobody = (to: string, id: string): Job => ({ id, to, seq: null, state: 'unknown', why: 'sender' });

function print({ out }: Call, from: string | null, job: Job & Partial<Cancelled>, cancel?: true): void {
  const what = `${idText(job.id)}${from === null ? '' : ` of ${from}`} to ${job.to}`;
  out.answer({ from, ...(cancel && { cancelled: false }), ...job }, `${what}: ${jobText(job, Date.now())}`);
  if (cancel && job.why !== 'cancelled') {
    out.remark(job.cancelled ? '! it was taken back, but had a reply or a notice already' : '! nothing was cancelled');
  }
  if (job.unrecorded !== undefined)
    out.remark(`! the cancel is not recorded; repeat it before the daemon restarts: ${job.unrecorded}`);
}
