import type { Agent } from '../../src/client/client.ts';

/** Posts until the first refusal, and at most `most` times. Each text begins with its number. */
export async function flood(agent: Agent, channel: string, { bytes = 1_000_000, most = 500 } = {}) {
  for (let posted = 0; posted < most; posted++) {
    const refusal = await agent.post({ channel, text: `${posted} `.padEnd(bytes, 'x') }).then(
      () => undefined,
      (error) => error,
    );
    if (refusal !== undefined) return { posted, refusal };
  }
  throw new Error(`${most} posts were not refused`);
}

/** Reads and confirms until `count` posts have come, and answers with the first word of each. */
export async function firstWords(agent: Agent, count: number): Promise<string[]> {
  const words: string[] = [];
  for await (const post of agent.read({ follow: true })) {
    await post.confirm();
    if (words.push(String(post.message.parts[0].text).split(' ', 1)[0]) === count) break;
  }
  return words;
}

export const upTo = (count: number): string[] => Array.from({ length: count }, (_, n) => `${n}`);
