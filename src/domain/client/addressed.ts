/** Which posts are meant for one agent in particular. */
import { mentionName } from '../names.ts';
import { type Message, mentionsOf } from '../wire/message.ts';
import { directChannel } from './direct.ts';
import { questionMarkOf } from './thread.ts';

/** A provider link stores hosted posts on these channels, with numbers of its own. */
export const isHostedChannel = (channel: string): boolean => channel.startsWith('hosted.');

const isHosted = ({ channel, from }: Message): boolean => isHostedChannel(channel) && from.id.startsWith('hosted.');

/** Whether the post mentions the agent, or is a question of which only that agent's reply counts. */
export const namesAgent = (message: Message, name: string): boolean =>
  [...mentionsOf(message), questionMarkOf(message)?.to].includes(mentionName(name));

/** Whether the post is direct, hosted, or names the agent. A reply counts like any other post. */
export const isAddressed = (message: Message, name: string): boolean =>
  message.channel === directChannel(name) || isHosted(message) || namesAgent(message, name);
