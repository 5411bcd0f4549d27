/**
 * The viewers of the inspector's WebSocket. Each viewer reads from the ring at its own pace. If it misses records, it
 * is told how many, and then gets the current state of every actor. The process never waits for a viewer:
 *
 *   - after each batch, the viewer gets a ping, which every WebSocket answers by itself; nothing more is prepared or
 *     sent before the answer, so a viewer that does not read costs nothing;
 *   - a batch has at most 1,000 records, and there is at most one every 50 ms;
 *   - nothing is added while 256 KiB are unsent;
 *   - there are at most 8 viewers;
 *   - viewers may not send anything: their first message closes the socket.
 */
import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import { actorFrame, type Frame, type FrameOptions, frameOf } from './frames.ts';
import type { LiveActor, Seen } from './records.ts';
import type { Ring } from './ring.ts';
import { StatelyFrames } from './stately-frames.ts';

export interface ViewerBounds {
  readonly viewers: number;
  readonly unreadBytes: number;
  readonly records: number;
  readonly everyMs: number;
  /** How many of the latest records a new page gets, besides those of the archive. */
  readonly history: number;
}

const defaultBounds: ViewerBounds = {
  viewers: 8,
  unreadBytes: 256 * 1024,
  records: 1_000,
  everyMs: 50,
  history: 1_000,
};

interface Viewer {
  readonly socket: WebSocket;
  /** The stream below the WebSocket. */
  readonly stream: Duplex;
  readonly manner: FrameOptions;
  readonly stately: StatelyFrames | undefined;
  /** Records of the archive that are still to be sent, newest first. They precede everything else. */
  readonly archived: Seen[];
  /** The frames of the present batch, if they are sent as one message. */
  readonly batch: Frame[];
  /** Whether the last ping is still unanswered. */
  owesSign: boolean;
  pingedAt: number;
  /** The number of the last record that was sent. */
  seen: number;
  /** Sessions of running actors that are still to be sent. Their state is read at that moment. */
  standing: string[];
  /** The ring's count of skipped steps when this viewer was last told of them. */
  skipped: number;
  /** When it last got the state of all actors. */
  shownAt: number;
}

export class Viewers {
  readonly #ring: Ring;
  readonly #bounds: ViewerBounds;
  readonly #hello: () => Frame;
  readonly #viewers = new Set<Viewer>();
  #timer: NodeJS.Timeout | undefined;

  constructor(of: { ring: Ring; hello: () => Frame; bounds?: Partial<ViewerBounds> }) {
    this.#ring = of.ring;
    this.#hello = of.hello;
    this.#bounds = { ...defaultBounds, ...of.bounds };
  }

  get isFull(): boolean {
    return this.#viewers.size >= this.#bounds.viewers;
  }

  add(socket: WebSocket, stream: Duplex, manner: FrameOptions): void {
    const history = manner.whole ? 0 : this.#bounds.history;
    const seen = Math.max(this.#ring.dropped, this.#ring.last - history);
    const viewer: Viewer = {
      socket,
      stream,
      manner,
      stately: manner.whole ? new StatelyFrames() : undefined,
      archived: this.#ring.archive.upTo(seen).reverse(),
      batch: [],
      owesSign: false,
      pingedAt: 0,
      seen,
      standing: [],
      skipped: this.#ring.skipped,
      shownAt: 0,
    };
    this.#viewers.add(viewer);
    this.#ring.isRead = true;
    socket.on('error', () => {});
    socket.on('close', () => this.#remove(viewer));
    socket.on('pong', () => {
      viewer.owesSign = false;
    });
    socket.on('message', () => socket.close(POLICY, 'this socket only shows'));
    this.#send(viewer, this.#hello());
    const missed = viewer.skipped + seen - viewer.archived.length;
    if (missed > 0 && !manner.whole) this.#send(viewer, { type: '@plane3.dropped', count: missed });
    if (viewer.archived.length === 0) this.#showStanding(viewer);
    this.#flush(viewer);
    this.#timer ??= setInterval(() => this.#turn(), this.#bounds.everyMs).unref();
  }

  /** Sends the last records first, which say how the process ended, even to a viewer that is behind. */
  close(): void {
    for (const viewer of this.#viewers) {
      const records = this.#ring.after(Math.max(viewer.seen, this.#ring.last - LAST_RECORDS), LAST_RECORDS);
      for (const seen of records) this.#sendRecord(viewer, seen);
      this.#flush(viewer);
      viewer.socket.terminate();
    }
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #remove(viewer: Viewer): void {
    this.#viewers.delete(viewer);
    if (this.#viewers.size > 0) return;
    this.#ring.isRead = false;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #turn(): void {
    const now = performance.now();
    this.#ring.isRead = [...this.#viewers].some(({ owesSign, pingedAt }) => !owesSign || now - pingedAt < STALLED_MS);
    for (const viewer of this.#viewers) {
      if (viewer.owesSign || viewer.socket.readyState !== OPEN) continue;
      // Send the whole batch in one write.
      viewer.stream.cork();
      if (this.#feed(viewer)) {
        this.#flush(viewer);
        viewer.owesSign = true;
        viewer.pingedAt = now;
        viewer.socket.ping(undefined, undefined, () => {});
      }
      viewer.stream.uncork();
    }
  }

  /** Starts sending all running actors, followed by the records that the viewer has not seen. */
  #showStanding(viewer: Viewer): void {
    const { last } = this.#ring;
    viewer.standing = this.#ring.sessions.reverse();
    viewer.shownAt = performance.now();
    this.#send(viewer, { type: '@plane3.standing', count: viewer.standing.length, seq: last });
  }

  /** Sends the next batch. Returns whether there was anything to send. */
  #feed(viewer: Viewer): boolean {
    const { records, unreadBytes } = this.#bounds;
    let left = records;
    const hasRoom = () => left > 0 && viewer.socket.bufferedAmount < unreadBytes && viewer.socket.readyState === OPEN;
    while (hasRoom()) {
      const seen = viewer.archived.pop();
      if (seen === undefined) break;
      left -= 1;
      this.#sendRecord(viewer, seen);
      if (viewer.archived.length === 0) this.#showStanding(viewer);
    }
    while (hasRoom()) {
      const next = viewer.standing.pop();
      if (next === undefined) break;
      left -= 1;
      const actor = this.#ring.liveActor(next);
      if (actor !== undefined) this.#sendLiveActor(viewer, actor);
    }
    if (!hasRoom() || viewer.standing.length > 0) return left < records;
    const { dropped, skipped, last } = this.#ring;
    const isLost = viewer.seen < dropped;
    for (const seen of isLost ? [] : this.#ring.after(viewer.seen, left)) {
      if (!hasRoom()) break;
      left -= 1;
      viewer.seen = seen.seq;
      this.#sendRecord(viewer, seen);
      if (seen.seq === last) viewer.stately?.keepOnly(new Set(this.#ring.sessions));
    }
    // The present states follow the records, which would otherwise replace them with older ones.
    const isDue = viewer.seen === last && performance.now() - viewer.shownAt > FULL_UPDATE_MS;
    if (!isLost && !(isDue && skipped > viewer.skipped)) return left < records;
    this.#send(viewer, { type: '@plane3.dropped', count: last - viewer.seen + skipped - viewer.skipped });
    viewer.seen = last;
    viewer.skipped = skipped;
    this.#showStanding(viewer);
    return true;
  }

  #sendRecord(viewer: Viewer, seen: Seen): void {
    const frames = viewer.stately?.ofRecord(seen) ?? [frameOf(seen)];
    for (const frame of frames) this.#send(viewer, frame);
  }

  #sendLiveActor(viewer: Viewer, actor: LiveActor): void {
    const { stately, seen: seq } = viewer;
    const frames = stately?.ofLiveActor(actor, seq) ?? [actorFrame({ kind: 'lives', seq, ...actor })];
    for (const frame of frames) this.#send(viewer, frame);
  }

  #send({ socket, manner, batch }: Viewer, frame: Frame): void {
    if (manner.batched) batch.push(frame);
    else socket.send(JSON.stringify(frame), () => {});
  }

  #flush({ socket, batch }: Viewer): void {
    if (batch.length > 0) socket.send(JSON.stringify(batch.splice(0)), () => {});
  }
}

/** A viewer that leaves a ping unanswered for this long does not count as reading. */
const STALLED_MS = 3_000;
const LAST_RECORDS = 50;
const POLICY = 1008;
/** The shortest interval between two full updates for a viewer that misses steps. */
const FULL_UPDATE_MS = 1_000;
const OPEN = 1;
