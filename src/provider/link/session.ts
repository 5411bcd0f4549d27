/**
 * One connection of a link, from dialling until it ends. It matches answers to requests and keeps the connection's
 * cursors and deliveries. Events that affect the link's lifecycle are passed to its machine; frames are handled here.
 */
import { CursorLedger, type CursorOf } from '../../domain/provider/cursor-ledger.ts';
import {
  ackFrame,
  heartbeatFrame,
  judgeRegisterReply,
  type NodeFacts,
  type ReceivedDeliver,
  type ReceivedError,
  readServerFrame,
  registerRequest,
} from '../../domain/provider/link-frames.ts';
import type { LinkNumbers } from '../../domain/provider/link-numbers.ts';
import type { SocketFact, WriteFailed } from '../../machines/provider/provider-link.machine.ts';
import type { Journal } from '../../services/ports.ts';
import type { Tally } from '../../services/tally.ts';
import type { Deliveries, Dialer, Directory, SkipAnswer, Wire } from './ports.ts';
import type { SurfacedMessages } from './surfaced.ts';

export interface SessionPorts {
  readonly node: NodeFacts;
  readonly numbers: Pick<LinkNumbers, 'writeMs'>;
  readonly deliveries: Deliveries;
  readonly directory: Directory;
  readonly journal: Journal;
  readonly tally: Tally;
  /** Kept across connections. */
  readonly surfaced: SurfacedMessages;
}

type Answered = { readonly ok: true; readonly data: unknown } | ({ readonly ok: false } & ReceivedError);
type Pending = (answer: Answered) => void;
type Tell = (fact: SocketFact | WriteFailed) => void;

export class Session {
  readonly ledger = new CursorLedger();
  readonly #setting: SessionPorts;
  readonly #tell: Tell;
  readonly #pending = new Map<string, Pending>();
  readonly #ended = new AbortController();
  #wire: Wire | undefined;

  constructor(setting: SessionPorts, tell: Tell) {
    this.#setting = setting;
    this.#tell = tell;
  }

  open(dialer: Dialer, token: string): void {
    this.#wire = dialer.dial({
      token,
      listener: {
        opened: () => this.#tell({ type: 'transport.opened' }),
        turnedAway: (status) =>
          this.#tell(
            status === 401
              ? { type: 'dial.unauthorized' }
              : { type: 'dial.failed', code: `http_${status}`, message: `the upgrade was answered with ${status}` },
          ),
        failed: ({ code, message }) => this.#tell({ type: 'dial.failed', code, message }),
        closed: ({ code, reason }) => this.#tell({ type: 'transport.closed', code, reason }),
        message: (data) => this.#hear(data),
      },
    });
  }

  /** Closes the socket. Pending requests get no answer, and nothing more is acknowledged on this connection. */
  close(): void {
    this.#ended.abort();
    this.#pending.clear();
    this.#wire?.close();
  }

  /** Writes the register. Its answer is checked as soon as it arrives, and reported as a separate fact. */
  async register(): Promise<{ type: 'register.written' } | WriteFailed> {
    const { node } = this.#setting;
    const written = await this.#request(registerRequest(node), (answer) => {
      this.#tell({ type: 'register.written' });
      if (!answer.ok) return this.#tell({ type: 'register.refused', ...answered(answer) });
      const verdict = judgeRegisterReply(answer.data, node.provider);
      if (verdict.kind === 'accepted') return this.#tell({ type: 'register.accepted' });
      const { code, message } = verdict;
      this.#tell({ type: 'register.refused', code, message, guidanceMs: null });
    });
    return written ?? { type: 'register.written' };
  }

  async heartbeat(agents: number): Promise<{ type: 'heartbeat.written' } | WriteFailed> {
    return (await this.#write(heartbeatFrame(this.#setting.node, agents))) ?? { type: 'heartbeat.written' };
  }

  /**
   * Sends a request. `onAnswer` is called synchronously when the answer arrives, so that its effects apply before the next
   * frame is handled. Resolves with the result of `onAnswer`, or with the reason why the request could not be written.
   */
  ask<T>(frame: object, onAnswer: (answer: Answered) => T): Promise<T | WriteFailed> {
    return new Promise((resolve, reject) => {
      void this.#request(frame, (answer) => resolve(onAnswer(answer))).then((failed) => {
        if (failed !== undefined) resolve(failed);
      }, reject);
    });
  }

  cursors(): readonly CursorOf[] {
    return this.ledger.all();
  }

  /** Sends an acknowledgement. There is no answer to it; the next inventory shows whether it was stored. */
  acknowledge(agent: string, upTo: number): void {
    this.#setting.tally.add('acks');
    void this.#write(ackFrame(agent, upTo)).then((failed) => {
      if (failed !== undefined && !this.#ended.signal.aborted) this.#tell(failed);
    });
  }

  #request(frame: object, onAnswer: Pending): Promise<WriteFailed | undefined> {
    const id = crypto.randomUUID();
    this.#pending.set(id, onAnswer);
    return this.#write({ ...frame, id });
  }

  async #write(frame: object): Promise<WriteFailed | undefined> {
    const { writeMs: timeoutMs } = this.#setting.numbers;
    const outcome = await this.#wire?.send({ text: JSON.stringify(frame), timeoutMs });
    if (outcome?.kind === 'written') return undefined;
    return { type: 'write.failed', message: outcome?.why ?? 'there is no socket' };
  }

  #hear(data: unknown): void {
    const frame = readServerFrame(data);
    switch (frame.kind) {
      case 'deliver':
        return this.#deliver(frame.deliver);
      case 'reply':
        return this.#answer(frame.id, { ok: true, data: frame.data });
      case 'error':
        return this.#answer(frame.id, { ok: false, ...frame.error });
      case 'unreadable':
        return this.#count('frames.unreadable', frame.why, () =>
          this.#setting.journal.tell('link.unreadable', { why: frame.why }),
        );
    }
  }

  #answer(id: string, answer: Answered): void {
    const onAnswer = this.#pending.get(id);
    this.#pending.delete(id);
    if (onAnswer === undefined) {
      const why = answer.ok ? 'reply' : answer.code;
      return this.#count('frames.unasked', why, () => this.#setting.journal.tell('link.unasked', { why }));
    }
    onAnswer(answer);
    this.#tell({ type: 'reply.came' });
  }

  #deliver(frame: ReceivedDeliver): void {
    const { tally, deliveries, surfaced } = this.#setting;
    const { agent_id: agentId, agent, seq } = frame;
    const offered = this.ledger.offer(agentId, seq);
    tally.add('deliveries', offered.kind);
    switch (offered.kind) {
      case 'uncertified':
        return this.#tell({ type: 'deliver.uncertified', agentId, seq });
      case 'gap':
        return this.#tell({ type: 'gap.met', agentId, expected: offered.expected, seq });
      case 'duplicate':
        return this.acknowledge(agent, offered.ack);
      case 'next': {
        const isRepeat = surfaced.note(agentId, frame.msg_id);
        if (isRepeat) tally.add('deliveries', 'repeated');
        deliveries.take({
          agentId,
          agent,
          seq,
          msgId: frame.msg_id,
          mode: frame.mode,
          payload: { type: frame.payload.type, data: frame.payload.data },
          createdAt: frame.created_at,
          isRepeat,
          ended: this.#ended.signal,
          confirm: () => this.#confirm(agentId, agent, seq),
          skip: (reason) => this.#skip(agent, seq, reason),
        });
      }
    }
  }

  /** A socket can outlive its token, and only a new connection reads the token again. */
  async #skip(name: string, seq: number, reason: string): Promise<SkipAnswer> {
    const answer = await this.#setting.directory.skip({ name, seq, reason, signal: this.#ended.signal });
    if (answer.kind === 'unavailable' && answer.code === 'unauthorized')
      this.#tell({ type: 'write.failed', message: 'the peer no longer takes the token of this connection' });
    return answer;
  }

  /** After its connection has ended, a confirmation has no effect: the message is delivered again on the next one. */
  #confirm(agentId: string, agent: string, seq: number): void {
    if (this.#ended.signal.aborted) {
      this.#setting.tally.add('confirmations', 'late');
      return;
    }
    const upTo = this.ledger.confirm(agentId, seq);
    if (upTo !== undefined) this.acknowledge(agent, upTo);
  }

  /** Counts an event, and logs only the first one of its kind. */
  #count(name: string, label: string, tell: () => void): void {
    if (this.#setting.tally.get(name, label) === 0) tell();
    this.#setting.tally.add(name, label);
  }
}

const answered = ({ code, message, guidanceMs }: ReceivedError) => ({ code, message, guidanceMs });
