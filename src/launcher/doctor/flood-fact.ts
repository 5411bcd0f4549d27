/** Names the channel and the sender behind each long backlog. A member may just be away, so that is a warning and no failure. */
import { isHostedChannel } from '../../domain/client/addressed.ts';
import { memberOf, principalOf } from '../../domain/names.ts';
import { isMajority, shareText } from '../../domain/storage/sender-share.ts';
import type { ArgsOf, DataOf } from '../../domain/wire/rail.ts';
import type { RailAnswer } from '../../services/nats/rails/rail-client.ts';
import { type Fact, fact, withWarnings } from './fact.ts';

const NAME = 'delivery.flood';
/** A member with so many pending posts counts as flooded. */
const FLOOD_POSTS = 1_000;
/** Each member that is named costs the daemon a sample of its backlog. */
const NAMED = 10;

interface Flood {
  readonly member: string;
  readonly pending: number;
  /** Null if the daemon does not say. */
  readonly channel: DataOf<'backlogOf'>['channels'][number] | null;
  readonly sender: NonNullable<DataOf<'backlogOf'>['sender']> | null;
}

/** No fact unless a member is flooded. */
export async function floodFacts(
  members: DataOf<'owed'>['members'],
  backlogOf: (args: ArgsOf<'backlogOf'>) => Promise<RailAnswer<'backlogOf'>>,
): Promise<Fact[]> {
  const flooded = members.filter(({ pending }) => pending >= FLOOD_POSTS).sort((a, b) => b.pending - a.pending);
  if (flooded.length === 0) return [];
  const floods: Flood[] = [];
  for (const { member: key, pending } of flooded.slice(0, NAMED)) {
    const member = principalOf(memberOf(key));
    const answer = await backlogOf({ principal: member });
    const backlog = answer.kind === 'answered' ? answer.data : undefined;
    floods.push({ member, pending, channel: backlog?.channels[0] ?? null, sender: backlog?.sender ?? null });
    if (answer.kind === 'silent') break;
  }
  const rest = flooded.length - floods.length;
  const named = floods.map((flood) => ({ agent: flood.member, text: backlogText(flood) }));
  const more = rest > 0 ? [{ text: `and ${rest} more: "cotal pending NAME"` }] : [];
  return [withWarnings(fact(NAME, true, floods, 'long backlogs:'), [...named, ...more])];
}

function backlogText({ pending, channel, sender }: Flood): string {
  const head = `has ${pending} posts pending`;
  if (channel === null) return `${head}; the daemon does not say on which channels`;
  const who = sender === null ? '' : `; ${shareText(sender)}`;
  return `${head}, ${channel.pending} of them on ${channel.channel}${who}`;
}

/** The advice for each sender that has more than half of a channel's backlog. */
export function floodAdvice(facts: readonly Fact[]): string[] {
  const floods = (facts.find(({ name }) => name === NAME)?.value ?? []) as Flood[];
  const lines = floods.flatMap(({ channel: fullest, sender }) => {
    if (fullest === null || sender === null || !isMajority(sender)) return [];
    const [{ channel }, { principal }] = [fullest, sender];
    const stop = isHostedChannel(channel)
      ? `if ${principal} floods ${channel}, stop it on the hosted server`
      : `if ${principal} floods ${channel}, note its rights ("cotal agent list"), and stop it with "cotal agent grant ${principal} --post '' --no-direct": it can then post nowhere and gets no direct posts, and loses those that are pending or parked for it`;
    const remove = `then remove its posts on ${channel} with "cotal purge --sender ${principal} --channel ${channel} --yes": all of them go, also from the history and for every other member, pending or parked; without --yes it only shows them`;
    return [`${stop}\n  ${remove}`];
  });
  return [...new Set(lines)];
}
