/** `cotal answer`: lists the questions that await an agent's answer. In a terminal, it also reads and sends the answers. */
import { type Agent, Plane3Error } from '../../client/client.ts';
import { isSilence } from '../../client/daemon.ts';
import { nameOf } from '../../domain/client/agent-names.ts';
import { asAgent, warningsBesidesDaemon } from '../shared/as-agent.ts';
import type { ExitCode } from '../shared/failure.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { lineOf, textOf } from '../shared/message-text.ts';
import type { Output } from '../shared/output.ts';
import { plural, timeText } from '../shared/table.ts';
import { prompt } from './answer-prompt.ts';
import { answerCommand } from './job-answer.ts';
import { confirmAnswered, openQuestions, type Question, standingOf, staysPending } from './open-questions.ts';

const HELP = `
In a terminal, it shows each question, and sends the line that you type. An
answer is one line, and confirms its question. An empty line passes on, and
Ctrl-D ends. The exit code is 1 if an answer was not sent. With --json, or
without a terminal, it only lists the questions.

A child job is listed until it is answered or no longer wanted, also after
"cotal inbox" has confirmed it. A plain "ask --to" is listed only while it is
pending.`;

/** Why an answer was not sent, and whether the command then asks the same again, ends, or by default goes on. */
interface Unsent {
  readonly reason: string;
  readonly next?: 'again' | 'end';
}

const NO_DAEMON = 'the delivery daemon does not answer at the moment';
const SEVERAL_LINES: Unsent = { reason: 'an answer is one line, but more text followed it', next: 'again' };
const RESTORED: Unsent = { reason: 'the mesh was restored meanwhile; run "cotal answer" again', next: 'end' };

interface Answerer extends Pick<Call, 'out' | 'shared'> {
  readonly agent: Agent;
  /** As the user has typed it. */
  readonly as: string;
  /** That of the store when the first questions were listed. */
  readonly epoch: number | undefined;
}

function print(out: Output, { msg, seq }: Question): void {
  const post = { message: msg, channel: msg.channel, seq, durable: true };
  out.answer(lineOf(post), `${out.paint('dim', timeText(msg.ts))} ${textOf(out, post)}`);
}

/** Sends the answer, unless the question has ended while the user was thinking. */
async function send(answerer: Answerer, question: Question, text: string): Promise<Unsent | undefined> {
  const { out, shared, agent, as, epoch } = answerer;
  const { msg } = question;
  const to = nameOf(msg.from.id);
  try {
    const standing = await standingOf(agent, question);
    if (agent.epoch.value !== epoch) return RESTORED;
    if (standing === 'ended') return { reason: 'this question was answered or withdrawn meanwhile' };
    if (standing === 'not-pending') {
      const command = answerCommand({ to, id: msg.id, as }, shared);
      const why = 'this question is no longer pending, because it was read elsewhere or cancelled';
      return { reason: `${why}. If the answer is still wanted, put it in place of ANSWER:\n  ${command}` };
    }
    await agent.reply(msg, { text }, { waitMs: 0 });
    out.text(`${out.paint('green', '✓')} sent to ${to}`);
    if (standing === 'open') await confirmAnswered(answerer, agent, msg);
    else out.remark(`! ${staysPending(answerer, agent, msg)}`);
    return undefined;
  } catch (error) {
    if (!(error instanceof Plane3Error) || error.is('post.unanswered')) throw error;
    return isSilence(error) ? { reason: NO_DAEMON, next: 'again' } : { reason: error.message };
  }
}

/** Asks until the user has passed on or ended, or another try is of no use. */
async function answerOne(answerer: Answerer, question: Question): Promise<{ isLost: boolean; isLast: boolean }> {
  const { out } = answerer;
  for (let unsent: Unsent | undefined; ;) {
    const { line, hasMore, endKey } = await prompt(() => print(out, question));
    const text = line?.trim();
    if (text === undefined || (text === '' && !hasMore)) return { isLost: !!unsent, isLast: !!endKey };
    if (endKey === 'c') unsent = { reason: 'you pressed Ctrl-C' };
    else unsent = hasMore ? SEVERAL_LINES : await send(answerer, question, text);
    if (unsent) out.remark(`! nothing was sent: ${unsent.reason}`);
    if (endKey || unsent?.next !== 'again') return { isLost: !!unsent, isLast: !!endKey || unsent?.next === 'end' };
  }
}

async function answerEach(answerer: Answerer, first: readonly Question[]): Promise<ExitCode> {
  const { out, agent } = answerer;
  const shown = new Set<number>();
  let code: ExitCode = 0;
  for (let questions = first; questions.length > 0;) {
    const count = plural(questions.length, shown.size > 0 ? 'new question' : 'question');
    out.text(`${count}; an empty line passes on, and Ctrl-D ends`);
    for (const question of questions) {
      shown.add(question.seq);
      const { isLost, isLast } = await answerOne(answerer, question);
      if (isLost) code = 1;
      if (isLast) return code;
    }
    const found = await out.waiting('looking for new questions', openQuestions(agent)).catch((error: unknown) => {
      if (!isSilence(error)) throw error;
      out.remark(`! cannot look for new questions: ${NO_DAEMON}`);
    });
    questions = found?.questions.filter(({ seq }) => !shown.has(seq)) ?? [];
  }
  return code;
}

async function listOrAnswer({ out, shared }: Call, as: string, agent: Agent): Promise<ExitCode> {
  const { questions, unread } = await out.waiting('looking for questions', () => openQuestions(agent));
  if (unread > 0) out.remark(`! not listed: ${plural(unread, 'post')}, held by another reader or too large`);
  if (questions.length === 0) out.text(`no ${unread > 0 ? 'other ' : ''}question awaits your answer`);
  else if (!out.json) {
    if (process.stdin.isTTY && process.stdout.isTTY)
      return answerEach({ out, shared, agent, as, epoch: agent.epoch.value }, questions);
    out.remark('• without a terminal, this only lists the questions; to answer one, use "cotal post --reply-to"');
  }
  for (const question of questions) print(out, question);
  return 0;
}

export const define: Define = (command, frame) => {
  command
    .requiredOption('--as <name>', 'the agent that answers')
    .action(
      frame.action<[options: { as: string }]>((call, { as }) =>
        asAgent(call, as, (agent) => listOrAnswer(call, as, agent), { journal: warningsBesidesDaemon(call.out) }),
      ),
    );
  command.addHelpText('after', HELP);
  examples(command, 'cotal answer --as ann', 'cotal answer --as ./ann.creds --json');
};
