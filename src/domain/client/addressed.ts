/** Whom a post is for. Every reader of that decides here: `addressed`, `skip`, a listener, the writer and the live posts. */
import { mentionName } from '../names.ts';
import { type Message, mentionsOf } from '../wire/message.ts';
import { isDirectChannelOf, markOf, recipientOf } from './direct.ts';
import { explicitMentionsOf } from './mentions.ts';
import { questionMarkOf } from './question-mark.ts';

/** As a name, it stands for every member of a durable channel. */
export const EVERYBODY = 'all';

/** Whether mentions and replies cannot tell an agent of this name from `EVERYBODY`. */
export const isEverybody = (name: string): boolean => mentionName(name) === EVERYBODY;

/** The field `addressees` of a post: whom it is for besides its `mentions`. Unlike those, it starts no run of a worker, except in a question. */
export interface Addressees {
  /** The names in its text. */
  readonly names?: readonly string[];
  /** The name of the agent whose post it answers. Of several agents that have used the id in `replyTo`, it is for this one. */
  readonly author?: string;
}

/** The field is the sender's own, and may hold anything. */
export function addresseesOf({ addressees }: Message): Addressees & { readonly names: readonly string[] } {
  const { names, author } = Object(addressees);
  return {
    names: Array.isArray(names) ? names.filter((name) => typeof name === 'string').map(mentionName) : [],
    ...(typeof author === 'string' && { author: mentionName(author) }),
  };
}

/** A provider link stores hosted posts on these channels, with numbers of its own. */
export const isHostedChannel = (channel: string): boolean => channel.startsWith('hosted.');

export const isHostedPost = (channel: string, sender: string): boolean =>
  isHostedChannel(channel) && sender.startsWith('hosted.');
const isHosted = ({ channel, from }: Message): boolean => isHostedPost(channel, from.id);

/** Names a post as `CHANNEL #N`. A hosted post gets no number, because commands would take it for that of another post. */
export const postLabel = ({ channel, seq, sender }: { channel: string; seq: number | null; sender: string }): string =>
  seq === null || isHostedPost(channel, sender) ? channel : `${channel} #${seq}`;

/** The names of the agents that a post is for, each once. The names in the text of a direct post are none of them. */
export function namesFor(message: Message): string[] {
  const recipient = markOf(message) && recipientOf(message.channel);
  if (recipient) {
    const explicit = new Set(explicitMentionsOf(message));
    return mentionsOf(message).filter((name) => name === recipient || explicit.has(name));
  }
  const { names, author } = addresseesOf(message);
  const all = [...mentionsOf(message), ...names, author, questionMarkOf(message)?.to];
  return [...new Set(all)].filter((name): name is string => Boolean(name));
}

/** Whether only its `addressees` make a post one for this agent. That is never so for a direct or a hosted post. */
export function isOnlyAddressee(message: Message, name: string): boolean {
  if (isDirectChannelOf(message.channel, name) || isHosted(message) || mentionsOf(message).includes(name)) return false;
  const { names, author } = addresseesOf(message);
  return names.includes(name) || author === name;
}

/** All that a post says about whom it is for. */
export interface Audience {
  readonly channel: string;
  readonly isHosted: boolean;
  readonly names: readonly string[];
}

export const audienceOf = (message: Message): Audience => ({
  channel: message.channel,
  isHosted: isHosted(message),
  names: namesFor(message),
});

/** Whether a post that this agent gets as a member is for it: direct, hosted, for its name, or for everybody. */
export function isInAudience({ channel, isHosted, names }: Audience, name: string): boolean {
  return isDirectChannelOf(channel, name) || isHosted || names.includes(mentionName(name)) || names.includes(EVERYBODY);
}

export const isAddressed = (message: Message, name: string): boolean => isInAudience(audienceOf(message), name);
