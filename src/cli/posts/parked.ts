/** `cotal parked`: lists the posts that agents have parked, and retries or drops them. */

import type { Agent, ParkedPost } from '../../client/client.ts';
import { linkOf } from '../../domain/client/child.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { idText, terminalText } from '../../domain/terminal-text.ts';
import { textOf } from '../../domain/wire/message.ts';
import { namedOnce } from '../shared/agent-names.ts';
import { integerIn, names, unlessAddress } from '../shared/flags.ts';
import { forAgent } from '../shared/for-agent.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { contentText } from '../shared/message-text.ts';
import { withConnection } from '../shared/open-mesh.ts';
import type { Output } from '../shared/output.ts';
import { ownAgentOf, readAsOwnAgent } from '../shared/own-agent.ts';
import { excerptOf } from './failure-excerpt.ts';
import { readOwed } from './pending.ts';

interface Options {
  readonly as?: string;
  readonly retry?: readonly string[];
  readonly drop?: readonly string[];
}

/** A hosted post has the number of its delivery, which another post may have too. A key is unique. */
interface Choice {
  readonly by: 'seq' | 'key';
  readonly number: number;
}

const TEXT_CHARS = 100;

export const define: Define = (command, frame) => {
  command
    .argument('[name]', 'only the posts of this agent; needed to retry or drop')
    .option('--as <name>', 'the same as the argument')
    .option(
      '--retry <posts>',
      'make these posts pending again: their numbers, separated by commas, or all',
      unlessAddress(names),
    )
    .option('--drop <posts>', 'remove these posts for good: their numbers, or all', unlessAddress(names))
    .action(
      frame.action<[name: string | undefined, options: Options]>(async (call, name, options) => {
        const { retry, drop } = options;
        const as = namedOnce('cotal parked', name, options.as);
        const refuse = (reason: string) => new Plane3Error('cli.usage', { reason, command: 'cotal parked' });
        if (retry !== undefined && drop !== undefined) throw refuse('give --retry or --drop, not both');
        const chosen = retry ?? drop;
        if (chosen === undefined) return list(call, as, ownAgentOf(command));
        if (as === undefined) throw refuse('--as says whose posts these are');
        const action = retry === undefined ? 'drop' : 'retry';
        if (chosen.length === 0) throw new Plane3Error('flag.empty', { name: `--${action}` });
        const numberOf = (text: string) => integerIn(`--${action}`, 0, Number.MAX_SAFE_INTEGER)(text.replace(/^#/, ''));
        const choiceOf = (text: string): Choice =>
          /^key:/i.test(text) ? { by: 'key', number: numberOf(text.slice(4)) } : { by: 'seq', number: numberOf(text) };
        const choices = chosen.join().toLowerCase() === 'all' ? undefined : chosen.map(choiceOf);
        return forAgent(call, as, (agent) => unpark(call.out, agent, action, choices));
      }),
    );
  readAsOwnAgent(command, () => command.args.length === 0 && !command.opts().retry && !command.opts().drop);
  examples(command, 'cotal parked', 'cotal parked bob --retry all', 'cotal parked --as bob --drop 17,18');
};

async function* parkedOf(agent: Agent): AsyncGenerator<ParkedPost> {
  for (let page = await agent.parked(); ; page = await agent.parked({ after: page.after })) {
    yield* page.items;
    if (!page.more) return;
  }
}

/** @param own The same as `as`, if the command line names no agent. */
async function list(call: Call, as: string | undefined, own: string | undefined): Promise<0> {
  const { out } = call;
  let count = 0;
  let hasOmitted = false;
  for (const name of as === undefined ? await whoHasParked(call) : [as]) {
    await forAgent(call, name, async (agent) => {
      for await (const post of parkedOf(agent)) {
        const stored = terminalText(post.stderr ?? '');
        const excerpt = stored ? excerptOf(stored) : [];
        out.answer({ member: agent.principal, ...post }, linesOf(out, agent.principal, post, excerpt));
        hasOmitted ||= excerpt.join('\n') !== stored;
        count++;
      }
    });
  }
  if (count === 0) out.text(own === undefined ? 'no posts are parked' : `no posts of ${oneLine(own)} are parked`);
  if (hasOmitted && !out.json) out.remark('• some lines of the stored output are left out; --json shows them all');
  return 0;
}

async function whoHasParked(call: Call): Promise<string[]> {
  const workspace = call.workspace();
  const read = await withConnection(workspace, 'manager', (opened) => readOwed(opened, workspace));
  if (read.kind === 'unknown') throw new Plane3Error('park.unknown', { reason: read.reason });
  return read.members.flatMap(({ member, parked }) => (parked ? [member.slice(0, member.lastIndexOf('.'))] : []));
}

const oneLine = (text: string): string => terminalText(text).replace(/\s+/g, ' ');

function startOf(msg: ParkedPost['msg']): string {
  if (msg === undefined) return '';
  // A post with text shows only that, because its data could fill the short preview.
  const text = textOf(msg) || contentText(msg);
  return ` of ${msg.from.id}: ${oneLine(text.slice(0, TEXT_CHARS))}${text.length > TEXT_CHARS ? '…' : ''}`;
}

/** The ids that `cotal job` takes. */
function idLines({ msg, orphan }: ParkedPost): string[] {
  if (msg === undefined) return [];
  const request = linkOf(msg)?.request;
  const origin = request === undefined ? '' : `, for the request with ${idText(request)}`;
  return [`  ${idText(msg.id)}${origin}${orphan ? '; an orphan, which a retry drops' : ''}`];
}

function linesOf(out: Output, member: string, parked: ParkedPost, excerpt: readonly string[]): string {
  const { channel, seq, parkedAt, reason, msg } = parked;
  const post = `${out.paint('dim', `${channel} #${seq}`)}${startOf(msg)}`;
  return [
    `${out.paint('bold', member)} ${post}`,
    `  parked at ${new Date(parkedAt).toISOString()}: ${oneLine(reason)}`,
    ...excerpt.map((line) => `  │ ${line}`),
    ...idLines(parked),
  ].join('\n');
}

type Chosen = Pick<ParkedPost, 'key' | 'channel' | 'seq' | 'orphan'> & {
  readonly id: string | undefined;
  readonly title: string;
};

/** @param choices Undefined for all. */
async function choose(agent: Agent, choices?: readonly Choice[]): Promise<Chosen[]> {
  const member = agent.principal;
  const posts: Chosen[] = [];
  for await (const post of parkedOf(agent)) {
    const { key, channel, seq, orphan, msg } = post;
    if (choices?.some(({ by, number }) => post[by] === number) ?? true)
      posts.push({ key, channel, seq, orphan, id: msg?.id, title: `${channel} #${seq}${startOf(msg)}` });
  }
  for (const { by, number } of choices ?? []) {
    const found = posts.filter((post) => post[by] === number);
    if (found.length === 0)
      throw new Plane3Error('park.not-found', { member, seq: by === 'seq' ? number : `key:${number}` });
    // After a crash, one post may be parked twice.
    if (new Set(found.map(({ channel, id, key }) => `${channel} ${id ?? key}`)).size === 1) continue;
    const listed = found.map(({ key, title }) => `key:${key} is ${title}`).join('; ');
    throw new Plane3Error('park.ambiguous', { member, seq: number, found: listed });
  }
  return posts;
}

/** All are chosen first: a worker may park a retried post again at once. */
async function unpark(out: Output, agent: Agent, action: 'retry' | 'drop', choices?: readonly Choice[]): Promise<0> {
  const member = agent.principal;
  const posts = await choose(agent, choices);
  for (const { key, channel, seq, orphan } of posts) {
    const isFound = await (action === 'retry' ? agent.retryParked(key) : agent.dropParked(key));
    const outcome = !isFound ? 'gone' : action === 'retry' && !orphan ? 'retried' : 'dropped';
    const dropped = action === 'retry' ? 'was an orphan, and is dropped' : 'was dropped';
    const words = { gone: 'is no longer parked', retried: 'is pending again', dropped }[outcome];
    out.answer(
      { member, channel, seq, outcome },
      `${isFound ? out.paint('green', '✓') : '•'} ${channel} #${seq} ${words}`,
    );
  }
  if (posts.length === 0) out.text('no posts are parked');
  return 0;
}
