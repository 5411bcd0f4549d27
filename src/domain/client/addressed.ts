/** Which posts are meant for one agent in particular. */
import { mentionName } from '../names.ts';
import { type Message, mentionsOf } from '../wire/message.ts';
import { directChannel } from './direct.ts';

/** A provider link stores hosted posts on these channels, with numbers of its own. */
export const isHostedChannel = (channel: string): boolean => channel.startsWith('hosted.');

const isHosted = ({ channel, from }: Message): boolean => isHostedChannel(channel) && from.id.startsWith('hosted.');

/** Whether the post is direct, hosted, or mentions the agent. A reply counts like any other post. */
export const isAddressed = (message: Message, name: string): boolean =>
  message.channel === directChannel(name) || isHosted(message) || mentionsOf(message).includes(mentionName(name));
