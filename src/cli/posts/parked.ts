/** `cotal parked`: lists the posts that agents have parked, and retries or drops them. */
import type { Agent, ParkedPost } from '../../client/client.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { terminalText } from '../../domain/terminal-text.ts';
import { textOf } from '../../domain/wire/message.ts';
import { asAgent } from '../shared/as-agent.ts';
import { integerIn, names } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { withConnection } from '../shared/open-mesh.ts';
import type { Output } from '../shared/output.ts';
import { readOwed } from './pending.ts';

interface Options {
  readonly as?: string;
  readonly retry?: readonly string[];
  readonly drop?: readonly string[];
}

const TEXT_CHARS = 100;
const STDERR_LINES = 5;

export const define: Define = (command, frame) => {
  command
    .option('--as <name>', 'only the posts of this agent; needed to retry or drop')
    .option('--retry <posts>', 'make these posts pending again: their numbers, separated by commas, or all', names)
    .option('--drop <posts>', 'remove these posts for good: their numbers, or all', names)
    .action(
      frame.action<[options: Options]>(async (call, { as, retry, drop }) => {
        const refuse = (reason: string) => new Plane3Error('cli.usage', { reason, command: 'cotal parked' });
        if (retry !== undefined && drop !== undefined) throw refuse('give --retry or --drop, not both');
        const chosen = retry ?? drop;
        if (chosen === undefined) return list(call, as);
        if (as === undefined) throw refuse('--as says whose posts these are');
        const action = retry === undefined ? 'drop' : 'retry';
        if (chosen.length === 0) throw new Plane3Error('flag.empty', { name: `--${action}` });
        const numberOf = (text: string) => integerIn(`--${action}`, 0, Number.MAX_SAFE_INTEGER)(text.replace(/^#/, ''));
        const seqs = chosen.join().toLowerCase() === 'all' ? undefined : chosen.map(numberOf);
        return asAgent(call, as, (agent) => unpark(call.out, agent, action, seqs));
      }),
    );
  examples(command, 'cotal parked', 'cotal parked --as bob --retry all', 'cotal parked --as bob --drop 17,18');
};

async function* parkedOf(agent: Agent): AsyncGenerator<ParkedPost> {
  for (let page = await agent.parked(); ; page = await agent.parked({ after: page.after })) {
    yield* page.items;
    if (!page.more) return;
  }
}

async function list(call: Call, as: string | undefined): Promise<0> {
  const { out } = call;
  let count = 0;
  for (const name of as === undefined ? await whoHasParked(call) : [as]) {
    await asAgent(call, name, async (agent) => {
      for await (const post of parkedOf(agent)) {
        out.answer({ member: agent.principal, ...post }, linesOf(out, agent.principal, post));
        count++;
      }
    });
  }
  if (count === 0) out.text('no posts are parked');
  return 0;
}

async function whoHasParked(call: Call): Promise<string[]> {
  const workspace = call.workspace();
  const read = await withConnection(workspace, 'manager', (opened) => readOwed(opened, workspace.space));
  if (read.kind === 'unknown') throw new Plane3Error('park.unknown', { reason: read.reason });
  return read.members.flatMap(({ member, parked }) => (parked ? [member.slice(0, member.lastIndexOf('.'))] : []));
}

function linesOf(out: Output, member: string, { channel, seq, parkedAt, reason, stderr, msg }: ParkedPost): string {
  const oneLine = (text: string) => terminalText(text).replace(/\s+/g, ' ');
  const text = msg === undefined ? '' : textOf(msg);
  const start = oneLine(text.slice(0, TEXT_CHARS)) + (text.length > TEXT_CHARS ? '…' : '');
  const post = `${out.paint('dim', `${channel} #${seq}`)}${msg === undefined ? '' : ` of ${msg.from.id}: ${start}`}`;
  const end = stderr ? terminalText(stderr).split('\n').slice(-STDERR_LINES) : [];
  return [
    `${out.paint('bold', member)} ${post}`,
    `  parked at ${new Date(parkedAt).toISOString()}: ${oneLine(reason)}`,
    ...end.map((line) => `  │ ${line}`),
  ].join('\n');
}

/** @param seqs Undefined for all. They are chosen first: a worker may park a retried post again at once. */
async function unpark(out: Output, agent: Agent, action: 'retry' | 'drop', seqs?: readonly number[]): Promise<0> {
  const member = agent.principal;
  const posts: Pick<ParkedPost, 'key' | 'channel' | 'seq'>[] = [];
  for await (const { key, channel, seq } of parkedOf(agent))
    if (seqs?.includes(seq) ?? true) posts.push({ key, channel, seq });
  const missing = seqs?.find((seq) => !posts.some((post) => post.seq === seq));
  if (missing !== undefined) throw new Plane3Error('park.not-found', { member, seq: missing });
  for (const { key, channel, seq } of posts) {
    const isFound = await (action === 'retry' ? agent.retryParked(key) : agent.dropParked(key));
    const outcome = !isFound ? 'gone' : action === 'retry' ? 'retried' : 'dropped';
    const words = { gone: 'is no longer parked', retried: 'is pending again', dropped: 'was dropped' }[outcome];
    out.answer(
      { member, channel, seq, outcome },
      `${isFound ? out.paint('green', '✓') : '•'} ${channel} #${seq} ${words}`,
    );
  }
  if (posts.length === 0) out.text('no posts are parked');
  return 0;
}
