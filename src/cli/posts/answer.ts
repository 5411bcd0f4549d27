/** `cotal answer`: lists the questions that await an agent's answer. In a terminal, it also reads and sends the answers. */
import { createInterface } from 'node:readline/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { type Agent, Plane3Error } from '../../client/client.ts';
import { nameOf } from '../../domain/client/agent-names.ts';
import { asAgent } from '../shared/as-agent.ts';
import type { ExitCode } from '../shared/failure.ts';
import { type Define, examples } from '../shared/frame.ts';
import { lineOf, textOf } from '../shared/message-text.ts';
import type { Output } from '../shared/output.ts';
import { plural, timeText } from '../shared/table.ts';
import { confirmAnswered, isStillOpen, openQuestions, type Question } from './open-questions.ts';

const HELP = `
In a terminal, it shows each question, and sends the line that you type. An
answer confirms its question. An empty line passes on, and Ctrl-D ends. The exit
code is 1 if an answer was not sent. With --json, or without a terminal, it only
lists the questions.

A child job is listed until it is answered or no longer wanted, also after
"cotal inbox" has confirmed it. A plain "ask --to" is listed only while it is
pending.`;

/** For so long before each question, all input is discarded. */
const TYPED_AHEAD_MS = 200;

function print(out: Output, { msg, seq }: Question): void {
  const post = { message: msg, channel: msg.channel, seq, durable: true };
  out.answer(lineOf(post), `${out.paint('dim', timeText(msg.ts))} ${textOf(out, post)}`);
}

/** Shows the question, and reads a line that is typed after that. Undefined after Ctrl-D or Ctrl-C. */
async function prompt(out: Output, question: Question): Promise<string | undefined> {
  const { stdin: input, stdout: output } = process;
  const typedAhead = createInterface({ input, terminal: true });
  await pause(TYPED_AHEAD_MS);
  typedAhead.close();
  using terminal = createInterface({ input, output });
  const closed = Promise.withResolvers<undefined>();
  terminal.once('close', () => closed.resolve(undefined));
  print(out, question);
  return await Promise.race([terminal.question('answer: ').catch(() => undefined), closed.promise]);
}

/**
 * Sends the answer, unless the question has ended while the user was thinking.
 * @param epoch That of the store when the question was listed.
 * @returns Why nothing was sent.
 */
async function send(agent: Agent, question: Question, text: string, epoch?: number): Promise<string | undefined> {
  try {
    const isOpen = await isStillOpen(agent, question);
    if (agent.epoch.value !== epoch) return 'the mesh was restored meanwhile; run "cotal answer" again';
    if (!isOpen) return 'this question was answered or withdrawn meanwhile';
    await agent.reply(question.msg, { text }, { waitMs: 0 });
    return undefined;
  } catch (error) {
    if (!(error instanceof Plane3Error) || error.is('post.unanswered')) throw error;
    return error.message;
  }
}

async function answerEach(out: Output, agent: Agent, questions: readonly Question[]): Promise<ExitCode> {
  const epoch = agent.epoch.value;
  let code: ExitCode = 0;
  out.text(`${plural(questions.length, 'question')}; an empty line passes on, and Ctrl-D ends`);
  for (const question of questions) {
    const text = (await prompt(out, question))?.trim();
    if (text === undefined) {
      out.text('');
      break;
    }
    if (text === '') continue;
    const whyNot = await send(agent, question, text, epoch);
    if (whyNot === undefined) {
      out.text(`${out.paint('green', '✓')} sent to ${nameOf(question.msg.from.id)}`);
      await confirmAnswered(out, agent, question.msg);
    } else {
      out.remark(`! nothing was sent: ${whyNot}`);
      code = 1;
    }
  }
  return code;
}

export const define: Define = (command, frame) => {
  command.requiredOption('--as <name>', 'the agent that answers').action(
    frame.action<[options: { as: string }]>((call, { as }) =>
      asAgent(call, as, async (agent) => {
        const { out } = call;
        const { questions, unread } = await out.waiting('looking for questions', () => openQuestions(agent));
        if (unread > 0) out.remark(`! not listed: ${plural(unread, 'post')}, held by another reader or too large`);
        if (questions.length === 0) out.text(`no ${unread > 0 ? 'other ' : ''}question awaits your answer`);
        else if (process.stdin.isTTY && process.stdout.isTTY && !out.json) return answerEach(out, agent, questions);
        for (const question of questions) print(out, question);
        return 0;
      }),
    ),
  );
  command.addHelpText('after', HELP);
  examples(command, 'cotal answer --as ann', 'cotal answer --as ./ann.creds --json');
};
