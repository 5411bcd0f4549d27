/** Who must see which post, who may, and in which order. It knows nothing of how the product does that. */

export const CHANNELS = ['a', 'b'] as const;
export type Channel = (typeof CHANNELS)[number];
export type Name = 'quick' | 'slow' | 'throwing';
export const NAMES: readonly Name[] = ['quick', 'slow', 'throwing'];

/** `sync` only posts the marks of `settle`. */
export const SENDERS = ['sender', 'quiet', 'sync'] as const;
export type Sender = (typeof SENDERS)[number];
/** The small limits that a mesh may get. Each sender's allowance beyond this quota is one post. */
export const SMALL = { quota: 4, history: 8, slack: 24, retainMs: 3_000 };
export type Limit = 'quota' | 'history' | 'retain';

/** What a post is to one agent. A post without a claim must never surface for it. */
export interface Claim {
  readonly channel: Channel;
  readonly as: 'member' | 'mentioned' | 'listener';
  /**
   * Only `owed` and `allowed` may surface. `barred`: by the grant. `closed`: left, purged, or confirmed for good.
   * `parked`: it has to be in the list of parked posts.
   */
  state: 'owed' | 'allowed' | 'barred' | 'parked' | 'confirmed' | 'closed';
  surfaced: number;
  /** Nothing has happened that excuses a post that is overtaken, or an attempt that nobody saw. */
  isExact: boolean;
  /** The agent has tried to park it. Then it may have two entries, unless it `isExact`. */
  wasParked?: true;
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
  /** The senders of all posts that may be pending. */
  pending: Sender[] = [];

  change(
    from: readonly Claim['state'][],
    to: Claim['state'],
    which = (_: Claim, _text: string): boolean => true,
  ): void {
    for (const [text, claim] of this.claims) if (from.includes(claim.state) && which(claim, text)) claim.state = to;
  }

  /** These posts may be gone, whether pending or parked. */
  mayLose(which?: (claim: Claim, text: string) => boolean): void {
    this.change(['owed', 'parked'], 'allowed', which);
  }

  /** It loses its connection: live posts are gone, and copies that were under way come later. */
  cut(): void {
    this.isSteady = false;
    for (const claim of this.claims.values()) claim.isExact = false;
    this.change(['owed'], 'allowed', ({ as }) => as === 'listener');
  }

  texts(state: Claim['state']): string[] {
    return [...this.claims].filter(([, claim]) => claim.state === state).map(([text]) => text);
  }

  /** What is wrong with telling the sender of this post, which mentions the agent, whether it gets a copy. */
  toldOf(text: string, isReached: boolean): string | undefined {
    const claim = this.claims.get(text);
    const mayGetCopy = claim !== undefined && claim.as !== 'listener' && claim.state !== 'barred';
    if (isReached) return mayGetCopy ? undefined : `gets ${text}`;
    return mayGetCopy && (claim.as === 'mentioned' || this.member[claim.channel] === 'yes')
      ? `misses ${text}`
      : undefined;
  }

  /** Why the agent must not be shown this post now, if so. */
  forbidden(text: string): string | undefined {
    const { state = 'not meant for it', wasParked, isExact } = this.claims.get(text) ?? {};
    if (wasParked && !isExact && (state === 'parked' || state === 'confirmed')) return undefined;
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
  readonly limits = new Set<Limit>();
  /** The posts that the history has, unless they are too old. `at`: a moment before the post was stored. */
  history: { text: string; channel: Channel; sender: Sender; at: number; isFannedOut: boolean }[] = [];
  backup: { classes: Classes; posts: Set<string>; members: Map<AgentModel, AgentModel['member']> } | undefined;

  get all(): AgentModel[] {
    return Object.values(this.agents);
  }

  classOf(channel: Channel): 'durable' | 'live' {
    return this.classes[channel] ?? this.classes['=defaults'] ?? 'durable';
  }

  /** A post that newer ones push out of the history is still owed. */
  trimHistory(): void {
    if (!this.limits.has('history')) return;
    this.history = this.history.filter(({ channel, sender }, nth, all) => {
      const newer = all.slice(nth + 1).filter((each) => each.channel === channel && each.sender === sender);
      return newer.length < SMALL.history;
    });
  }

  /** Subscribers may have seen it. */
  refuse(text: string): void {
    for (const agent of this.all) agent.mayLose((_, each) => each === text);
    this.history = this.history.filter((post) => post.text !== text);
  }

  /** A post is made. The class, the memberships and the grants of this moment decide. */
  post(text: string, channel: Channel, { mention, sender = 'sender' }: { mention?: Name; sender?: Sender } = {}): void {
    this.posts.push(text);
    this.history.push({ text, channel, sender, at: Date.now(), isFannedOut: false });
    this.trimHistory();
    const isLive = this.classOf(channel) === 'live';
    for (const agent of this.all) {
      const { read, member, process, isSteady, pending } = agent;
      const fits = !this.limits.has('quota') || pending.length < SMALL.quota || !pending.includes(sender);
      const claim = (as: Claim['as'], isOwed: boolean): void => {
        const state = !read.includes(channel) ? 'barred' : isOwed && (fits || as === 'listener') ? 'owed' : 'allowed';
        if (as !== 'listener') pending.push(sender);
        agent.claims.set(text, { channel, as, state, surfaced: 0, isExact: isSteady });
      };
      if (isLive && mention !== undefined && agent === this.agents[mention]) claim('mentioned', true);
      else if (!isLive && member[channel] !== 'no') claim('member', member[channel] === 'yes');
      else if (process?.heard.has(channel)) claim('listener', isLive && isSteady && process.joined.has(channel));
    }
  }
}
