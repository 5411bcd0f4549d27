/** The parameters by which `post` and `ask` name a channel or an agent. */
import { z } from 'zod';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { typedChannel } from '../../domain/names.ts';

export type Destination = { channel: string } | { to: string };
export type GivenDestination = { channel?: string | undefined; to?: string | undefined };

export const destination = {
  channel: z.string().optional().describe('The full name, such as team.plan'),
  to: z.string().optional().describe('Instead of a channel: the one agent that is to get it, as bob or local.bob'),
};

/** Models fill in "" for what they do not mean. */
export function destinationOf({ channel, to }: GivenDestination): Destination {
  if (Boolean(channel) === Boolean(to)) throw new Plane3Error('mcp.destination', {});
  return to ? { to } : { channel: typedChannel(channel ?? '') };
}
