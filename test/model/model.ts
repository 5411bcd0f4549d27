/** Who must see which post, who may, and in which order. It knows nothing of how the product does that. */

export const CHANNELS = ['a', 'b'] as const;
export type Channel = (typeof CHANNELS)[number];
export type Name = 'quick' | 'slow' | 'throwing';
export const NAMES: readonly Name[] = ['quick', 'slow', 'throwing'];

/** What a post is to one agent. A post without a claim must never surface for it. */
export interface Claim {
  readonly channel: Channel;
  readonly as: 'member' | 'mentioned' | 'listener';
  /** Only `owed` and `allowed` may surface. `barred`: by the grant. `closed`: left, or confirmed for good. */
  state: 'owed' | 'allowed' | 'barred' | 'confirmed' | 'closed';
  surfaced: number;
  /** Nothing has happened that excuses a post that is overtaken, or an attempt that nobody saw. */
  isExact: boolean;
}

export class AgentModel {
  read: readonly Channel[] = CHANNELS;
  /** `maybe`: a request may still be under way, or the store went back. */
  member: Record<Channel, 'yes' | 'no' | 'maybe'> = { a: 'no', b: 'no' };
  /** Undefined while it does not run. `joined`: it has to follow these if it may. `heard`: it may still be subscribed to these. */
  process: { joined: Set<Channel>; heard: Set<Channel>; hasOldCredential: boolean } | undefined;
  /** Its connection has held since the mesh last settled. */
  isSteady = true;
  /** By the post's text, oldest first. */
  readonly claims = new Map<string, Claim>();

  change(
    from: readonly Claim['state'][],
    to: Claim['state'],
    which = (_: Claim, _text: string): boolean => true,
  ): void {
    for (const [text, claim] of this.claims) if (from.includes(claim.state) && which(claim, text)) claim.state = to;
  }

  /** It loses its connection: live posts are gone, and copies that were under way come later. */
  cut(): void {
    this.isSteady = false;
    for (const claim of this.claims.values()) claim.isExact = false;
    this.change(['owed'], 'allowed', ({ as }) => as === 'listener');
  }

  owed(): string[] {
    return [...this.claims].filter(([, { state }]) => state === 'owed').map(([text]) => text);
  }

  /** Why the agent must not be shown this post now, if so. */
  forbidden(text: string): string | undefined {
    const state = this.claims.get(text)?.state ?? 'not meant for it';
    return state === 'owed' || state === 'allowed' ? undefined : `${text}, which is ${state}`;
  }

  /** What is wrong with this post surfacing now, if anything. Live posts may overtake copies. */
  surface(text: string, { attempt, durable }: { attempt: number; durable: boolean }): string | undefined {
    const claim = this.claims.get(text);
    if (claim === undefined || this.forbidden(text) !== undefined) return this.forbidden(text);
    if (++claim.surfaced > 1 || !claim.isExact || !durable) return undefined;
    const [next] = [...this.claims].find(
      ([, each]) => each === claim || (each.as === 'member' && each.channel === claim.channel && isDue(each)),
    ) ?? [text];
    if (next !== text && claim.as === 'member') return `${text} before ${next}`;
    return attempt === 1 ? undefined : `${text} first as attempt ${attempt}`;
  }
}

const isDue = ({ state, surfaced, isExact }: Claim): boolean => state === 'owed' && surfaced === 0 && isExact;

export type Classes = Partial<Record<Channel | '=defaults', 'durable' | 'live'>>;

export class Model {
  readonly agents: Record<Name, AgentModel> = {
    quick: new AgentModel(),
    slow: new AgentModel(),
    throwing: new AgentModel(),
  };
  classes: Classes = {};
  readonly stopped = new Set<'delivery' | 'manager'>();
  /** The texts of all posts. */
  readonly posts: string[] = [];
  backup: { classes: Classes; posts: Set<string>; members: Map<AgentModel, AgentModel['member']> } | undefined;

  get all(): AgentModel[] {
    return Object.values(this.agents);
  }

  classOf(channel: Channel): 'durable' | 'live' {
    return this.classes[channel] ?? this.classes['=defaults'] ?? 'durable';
  }

  /** A post is made. The class, the memberships and the grants of this moment decide. */
  post(text: string, channel: Channel, mention?: Name): void {
    this.posts.push(text);
    const isLive = this.classOf(channel) === 'live';
    for (const agent of this.all) {
      const { read, member, process, isSteady } = agent;
      const claim = (as: Claim['as'], isOwed: boolean): void => {
        const state = !read.includes(channel) ? 'barred' : isOwed ? 'owed' : 'allowed';
        agent.claims.set(text, { channel, as, state, surfaced: 0, isExact: isSteady });
      };
      if (isLive && mention !== undefined && agent === this.agents[mention]) claim('mentioned', true);
      else if (!isLive && member[channel] !== 'no') claim('member', member[channel] === 'yes');
      else if (process?.heard.has(channel)) claim('listener', isLive && isSteady && process.joined.has(channel));
    }
  }
}
