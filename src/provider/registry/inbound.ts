/**
 * Counts the frames of one socket that wait in the node's queue (rule 2). Answers are counted apart from requests: a
 * peer may answer everything that it was sent at once, which is a window and one more frame for each agent.
 */
import { type ClientFrame, MAX_AGENTS } from '../../domain/provider/frames.ts';
import type { ProviderLimits } from '../../domain/provider/limits.ts';

export class Inbound {
  readonly #requests = { frames: 0, bytes: 0 };
  readonly #answers = { frames: 0, bytes: 0 };

  get hasAnswers(): boolean {
    return this.#answers.frames > 0;
  }

  /** Counts a frame, and returns what to call when it was handled. Undefined if it does not fit. */
  admit({ type }: ClientFrame, bytes: number, limits: ProviderLimits): (() => void) | undefined {
    const isAnswer = type === 'delivery.ack' || type === 'action.result';
    const waiting = isAnswer ? this.#answers : this.#requests;
    // Twice, because answers to what the last connection was sent may come too.
    const mostFrames = isAnswer ? 2 * (limits.windowFrames + MAX_AGENTS) : limits.queueFrames;
    const mostBytes = limits.queueBytes + (isAnswer ? limits.windowBytes : 0);
    if (waiting.frames >= mostFrames || waiting.bytes + bytes > mostBytes) return undefined;
    waiting.frames += 1;
    waiting.bytes += bytes;
    return () => {
      waiting.frames -= 1;
      waiting.bytes -= bytes;
    };
  }
}
