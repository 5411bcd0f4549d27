/** Jobs that wait for a person, and that person's answers. */
import { textOf } from '../../src/client/client.ts';
import { until } from './until.ts';

export const SUSPEND = { suspend: true };

/** A handler that passes its text on to the approver, and returns that text with the answer. */
export const approvedBy =
  ({ name }) =>
  async ({ message, ask }) =>
    `${textOf(message)}: ${textOf(await ask({ to: name, text: textOf(message) }, SUSPEND))}`;

export const isWaiting = (sender, job) =>
  until(
    async () => {
      const found = await sender.job(job);
      return found.state === 'waiting' && found;
    },
    `${job.id} does not wait`,
    90_000,
  );

/** The first child jobs that the history has for this agent. */
export async function questionsOf(agent) {
  const { items } = await agent.history(`to.${agent.name}`, { after: 0, limit: 20 });
  return items.flatMap(({ msg }) => (msg.parent ? [msg] : []));
}

/** Replies to the agent's question with this number, once that has come. */
export async function answer(agent, text: string, number = 1) {
  const question = await until(
    async () => (await questionsOf(agent))[number - 1],
    `${agent.name} is not asked`,
    90_000,
  );
  await agent.reply(question, { text });
}
