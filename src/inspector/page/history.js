// @ts-check
/**
 * What the page knows: the actors, and the last records by number. A moment is the number of a record. The state at a
 * moment is found in the records around it, so going back in time needs no request.
 */

const MOST_RECORDS = 5_000;
/** Of older steps, each machine keeps this many of its first and of its latest, as in archive.ts. */
const KEPT_STEPS = 100;

/**
 * @typedef {{ states: string[], since: number, value?: unknown, context?: unknown, tags?: string[] }} Standing `since` is
 *   the moment from which on it is known to hold
 * @typedef {{ session: string, id: string, parent: string | undefined, machine: string | undefined, effect: string,
 *   began: number, ended: number, status?: string | undefined, now: Standing | undefined, nowAt: number, lastStep?: number }} Actor `began`,
 *   `ended` and `nowAt` are moments. `ended` is Infinity while it lives, and `now` includes all steps up to `nowAt`.
 *   `status` is XState's word for its end, if the page has seen that. `lastStep` is the moment of an ended actor's last transition
 * @typedef {{ seq: number, at: number, session: string, event: { type: string }, source?: string, facts: { type: string }[],
 *   from: string[], since: number, taken?: string[], now: Standing, asked: string[], said: { to: string, event: { type: string } }[], ignored: boolean }} Step
 */

export class History {
  /** @type {Map<string, Actor>} */
  actors = new Map();
  /** @type {Step[]} in the order of their numbers */
  steps = [];
  /** Number of the newest record. */
  last = 0;
  /** Records that this page missed, because it was too slow or they were no longer kept. */
  dropped = 0;
  /** @type {{ process: string, space: string, pid: number, scenes?: string[] } | undefined} */
  hello = undefined;
  /** Sessions of actors that may have ended while this page missed records. @type {Set<string>} */
  #doubted = new Set();
  #stillToCome = 0;
  /** How many of the steps are kept although they are old. */
  #archived = 0;
  /** While the past is looked at, ten times as many records are kept. */
  isPaused = false;
  /** The states that are shown for the moment of a pause, by session. @type {{ moment: number, states: Map<string, Standing | undefined> } | undefined} */
  #held;

  /** @param {any} frame a message from the socket, as written by frames.ts */
  hear(frame) {
    // The list of running actors is shorter than announced if some ended while it was sent.
    if (frame.plane3?.kind !== 'lives') this.#endDoubted(this.last);
    switch (frame.type) {
      case '@plane3.hello':
        this.hello = frame;
        this.dropped = 0;
        return;
      case '@plane3.dropped':
        this.dropped += frame.count;
        return;
      case '@plane3.standing':
        this.#doubted = new Set(
          [...this.actors.values()].filter(({ ended }) => ended === Infinity).map((a) => a.session),
        );
        this.#stillToCome = frame.count;
        this.last = Math.max(this.last, frame.seq);
        if (frame.count === 0) this.#endDoubted(frame.seq);
        return;
      case '@xstate.actor':
        this.#began(frame);
        return;
      case '@xstate.snapshot':
        this.last = Math.max(this.last, frame.plane3.seq);
        if (frame.plane3.kind === 'ended') this.#ended(frame.sessionId, frame.plane3, frame.snapshot.status);
        else this.#stepped(frame);
        return;
    }
  }

  /** The oldest moment that the page can show. */
  get oldest() {
    return this.steps[0]?.seq ?? this.last;
  }

  /**
   * Keeps the states of a moment as they are. They could not be found again later, because the steps that led to them may be dropped.
   * @param {number | undefined} moment undefined to keep none
   */
  hold(moment) {
    if (moment === this.#held?.moment) return;
    const present = moment === this.last ? [...this.actors.values()] : [];
    const states = new Map(present.map((actor) => [actor.session, this.#find(actor, this.last)]));
    this.#held = moment === undefined ? undefined : { moment, states };
  }

  /**
   * The state of an actor at a moment; undefined if it did not exist yet, or if the page lacks the steps that would tell.
   * @param {Actor} actor
   * @param {number} moment
   */
  at(actor, moment) {
    const held = this.#held?.moment === moment ? this.#held.states : undefined;
    const standing = held?.get(actor.session) ?? this.#find(actor, moment);
    held?.set(actor.session, standing);
    return standing;
  }

  /** @param {Actor} actor @param {number} moment @returns {Standing | undefined} */
  #find(actor, moment) {
    const latest = (actor.now?.since ?? 0) >= (actor.lastStep ?? 0) ? actor.now : undefined;
    if (moment >= this.last) return latest;
    if (actor.began > moment) return undefined;
    const before = this.steps.findLast(({ session, seq }) => session === actor.session && seq <= moment);
    const after = this.steps.find(({ session, seq }) => session === actor.session && seq > moment);
    const next = after === undefined ? latest : { states: after.from, since: after.since };
    // The step before tells the state only if no later transition is missing.
    if (before !== undefined && before.seq >= Math.min(moment, next?.since ?? moment)) return before.now;
    return next !== undefined && next.since <= moment ? next : undefined;
  }

  /**
   * @param {Actor} actor
   * @param {number} moment
   */
  lives(actor, moment) {
    return actor.began <= moment && actor.ended > moment;
  }

  /**
   * A word for an actor that no longer runs although its last state may say otherwise; undefined for any other.
   * @param {Actor} actor
   * @param {number} moment
   */
  haltOf({ ended, status = 'ended' }, moment) {
    if (ended > moment || status === 'done') return undefined;
    return status === 'error' ? 'failed' : status;
  }

  /** @param {any} frame */
  #began({ plane3, snapshot }) {
    const { kind, seq, session, id, parent, machine, effect, states, tags, since } = plane3;
    this.last = Math.max(this.last, kind === 'began' ? seq : 0);
    const known = this.actors.get(session);
    // An actor that was already running started before anything that this page has seen, unless its start is known.
    const began = kind === 'began' ? seq : (known?.began ?? 0);
    const now = states === undefined ? known?.now : { ...snapshot, states, tags, since };
    const nowAt = states === undefined ? (known?.nowAt ?? 0) : this.last;
    this.actors.set(session, { session, id, parent, machine, effect, began, ended: Infinity, now, nowAt });
    if (kind !== 'lives') return;
    this.#doubted.delete(session);
    this.#stillToCome -= 1;
    if (this.#stillToCome === 0) this.#endDoubted(seq);
  }

  /** @param {any} frame */
  #stepped({ event, snapshot, plane3 }) {
    const { states } = plane3;
    /** @type {Step} */
    const step = { ...plane3, event, now: { ...snapshot, states, since: plane3.seq } };
    const last = this.steps.at(-1);
    if (last === undefined || last.seq < step.seq) this.steps.push(step);
    if (this.steps.length - this.#archived > (this.isPaused ? 10 : 1.1) * MOST_RECORDS) this.#forget();
    const actor = this.actors.get(step.session);
    // A new page gets the present states first, and then the steps before them.
    if (actor !== undefined && step.seq > actor.nowAt) actor.now = step.now;
  }

  /**
   * @param {string} session
   * @param {{ seq: number, since: number }} end its moment, and that of the actor's last transition
   * @param {string} [status]
   */
  #ended(session, { seq, since }, status) {
    const actor = this.actors.get(session);
    if (actor !== undefined) Object.assign(actor, { ended: seq, status, lastStep: since });
  }

  /** @param {number} seq */
  #endDoubted(seq) {
    for (const session of this.#doubted) this.#ended(session, { seq, since: Infinity });
    this.#doubted.clear();
  }

  /** The session and those above it. @param {string | undefined} session @returns {string[]} */
  ancestry(session) {
    return session === undefined ? [] : [session, ...this.ancestry(this.actors.get(session)?.parent)];
  }

  /** Thins out the old steps, and removes the ended actors that no step needs any more. */
  #forget() {
    const recent = this.steps.slice(-MOST_RECORDS);
    const old = this.steps.slice(0, -MOST_RECORDS).filter(({ ignored }) => !ignored);
    const byMachine = Map.groupBy(old, ({ session }) => this.actors.get(session)?.machine);
    const archived = [...byMachine.values()].flatMap((steps) =>
      steps.filter((_, n) => n < KEPT_STEPS || n >= steps.length - KEPT_STEPS),
    );
    this.#archived = archived.length;
    this.steps = [...archived.sort((a, b) => a.seq - b.seq), ...recent];
    const needed = new Set(archived.flatMap(({ session }) => this.ancestry(session)));
    const since = recent[0]?.seq ?? this.last;
    for (const [session, { ended }] of this.actors)
      if (ended < since && !needed.has(session)) this.actors.delete(session);
  }
}
