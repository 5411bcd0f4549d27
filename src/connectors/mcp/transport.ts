/** MCP on stdio, which also tells what became of an answer: whether it was written, and whether it was cancelled. */
import { pipeline } from 'node:stream';
import type { JSONRPCMessage, RequestId } from '@modelcontextprotocol/server';
import { StdioServerTransport } from '@modelcontextprotocol/server/stdio';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { excerpt } from '../../domain/excerpt.ts';
import { strictJsonLine } from '../../domain/json-line.ts';
import { LONGEST_REQUEST, limitedLines } from './request-limit.ts';

/**
 *   answer.written   the operating system has accepted the whole result
 *   answer.lost      the answer was an error, or could not be written
 *   call.cancelled   a cancellation can cross the answer, which the application then ignores; the SDK does not report it
 */
export type AnswerListener = (news: 'answer.written' | 'answer.lost' | 'call.cancelled') => void;

const ANSWERS_WATCHED = 100;
const INVALID_REQUEST = -32600;

export class WatchedStdio extends StdioServerTransport {
  readonly #listeners = new Map<unknown, AnswerListener>();
  /** Is called whenever the list of tools has been written. */
  onToolsListed: (() => void) | undefined;
  #onClosed = (): void => {};
  readonly closed = new Promise<void>((resolve) => {
    this.#onClosed = resolve;
  });

  constructor(warn: (line: string) => void) {
    const lines = limitedLines((bytes, id) => {
      const { message, help } = new Plane3Error('mcp.too-large', { bytes, limit: LONGEST_REQUEST });
      warn(`! ${message}`);
      const error = { code: INVALID_REQUEST, message: `${message}. ${help}` };
      if (id !== undefined) this.send({ jsonrpc: '2.0', id, error }).catch(() => {});
    });
    // The lines are bounded already, and several of them may come as one chunk.
    super(lines, process.stdout, { maxBufferSize: Number.POSITIVE_INFINITY });
    pipeline(process.stdin, lines, () => {});
  }

  watch(id: RequestId, listener: AnswerListener): void {
    this.#listeners.set(id, listener);
    if (this.#listeners.size > ANSWERS_WATCHED) this.#listeners.delete(this.#listeners.keys().next().value);
  }

  override start(): Promise<void> {
    const { onmessage } = this;
    this.onmessage = (message) => {
      if ('method' in message && message.method === 'notifications/cancelled') {
        this.#listeners.get(message.params?.requestId)?.('call.cancelled');
        this.#listeners.delete(message.params?.requestId);
      }
      onmessage?.(message);
    };
    return super.start();
  }

  /** The SDK's own `send` resolves while the answer may still be in this process's buffer. */
  override async send(message: JSONRPCMessage): Promise<void> {
    // The SDK's errors quote the request, for example the name of an unknown tool.
    if ('error' in message) message.error.message = excerpt(message.error.message);
    const error = await new Promise((resolve) => process.stdout.write(strictJsonLine(message), resolve));
    if (!('method' in message)) {
      const isResult = !error && 'result' in message && message.result.isError !== true;
      this.#listeners.get(message.id)?.(isResult ? 'answer.written' : 'answer.lost');
      if (isResult && 'tools' in message.result) this.onToolsListed?.();
    }
    if (error) throw error;
  }

  override async close(): Promise<void> {
    await super.close();
    process.stdin.destroy();
    this.#onClosed();
  }
}
