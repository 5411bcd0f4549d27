/** Tells whoever typed a post that it was not stored, or misses somebody, which is mostly a misspelled name. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Agent, Posted, PostRequest } from '../client/client.ts';
import { mentioned } from '../domain/client/mentions.ts';
import { agentNamed, nameOf } from '../domain/client/thread.ts';

/** The post is stored already, so a daemon that hangs must not hold up the answer for long. */
const TIMEOUT_MS = 4_000;

interface Context {
  /** The name of the agent that a reply is for, which needs no copy to get it. */
  readonly asker?: string | undefined;
  /** Of a question: the agent whose reply counts, and the request. */
  readonly asked?: {
    readonly from: string | undefined;
    readonly request: Pick<PostRequest, 'mentions' | 'foundMentions'>;
  };
}

/** The name of the agent whose reply counts, unless the question mentions it. */
function unmentioned({ from, request }: NonNullable<Context['asked']>): string | undefined {
  const name = from && nameOf(agentNamed(from));
  const mentions = [...(request.mentions ?? []), ...(request.foundMentions ?? [])].map(mentioned);
  return name && !mentions.includes(name) ? name : undefined;
}

/** Only a running daemon knows the recipients. Without its answer nobody is known to be missed. */
export async function postWarnings(
  agent: Agent,
  channel: string,
  { seq, delivery, duplicate, direct }: Posted,
  { asker, asked: question }: Context = {},
): Promise<string[]> {
  if (duplicate)
    return [
      `this text was not stored: post ${seq} has the same id, which counts for two hours; if it is the same post, nothing is left to do, and otherwise use another id`,
    ];
  if (direct?.to === null)
    return [`no delivery daemon answers, so it is unknown whether an agent has ${direct.channel}`];
  if (seq === null || delivery === 'queued') return [];
  const asked = agent.recipients(direct?.channel ?? channel, seq).catch(() => undefined);
  const recipients = await Promise.race([asked, pause(TIMEOUT_MS, undefined, { ref: false })]);
  if (recipients === undefined) return [];
  const isDurable = recipients.class === 'durable';
  const needs = isDurable ? 'is a member of' : 'may read';
  const { overQuota = 0 } = recipients;
  const who =
    overQuota === 1 ? '1 member gets no copy: it is at its' : `${overQuota} members get no copy: they are at their`;
  const missed = question && !isDurable && !direct ? unmentioned(question) : undefined;
  return [
    ...(missed ? [`${channel} is live, so a worker of ${missed} gets only a question that mentions @${missed}`] : []),
    ...(overQuota > 0 ? [`${who} quota of pending posts`] : []),
    ...(isDurable && recipients.count + overQuota === 0 && asker === undefined
      ? [`${channel} has no other member, so nobody gets a copy`]
      : []),
    ...(direct ? [] : recipients.unreached)
      .filter((name) => name !== asker)
      .map((name) => `@${name} gets no copy: no agent of this name ${needs} ${channel}`),
  ];
}
