/** MCP on stdio, which also tells what became of an answer: whether it was written, and whether it was cancelled. */
import { type JSONRPCMessage, type RequestId, serializeMessage } from '@modelcontextprotocol/server';
import { StdioServerTransport } from '@modelcontextprotocol/server/stdio';

export interface AnswerListener {
  /** The operating system has accepted the whole result, or the answer was an error or could not be written. */
  written(isResult: boolean): void;
  /** A cancellation can cross the answer, which the application then ignores. The SDK does not report that. */
  cancelled(): void;
}

const ANSWERS_WATCHED = 100;

export class WatchedStdio extends StdioServerTransport {
  readonly #listeners = new Map<unknown, AnswerListener>();
  #onClosed = (): void => {};
  readonly closed = new Promise<void>((resolve) => {
    this.#onClosed = resolve;
  });

  watch(id: RequestId, listener: AnswerListener): void {
    this.#listeners.set(id, listener);
    if (this.#listeners.size > ANSWERS_WATCHED) this.#listeners.delete(this.#listeners.keys().next().value);
  }

  override start(): Promise<void> {
    const { onmessage } = this;
    this.onmessage = (message) => {
      if ('method' in message && message.method === 'notifications/cancelled') {
        this.#listeners.get(message.params?.requestId)?.cancelled();
        this.#listeners.delete(message.params?.requestId);
      }
      onmessage?.(message);
    };
    return super.start();
  }

  /** The SDK's own `send` resolves while the answer may still be in this process's buffer. */
  override async send(message: JSONRPCMessage): Promise<void> {
    const error = await new Promise((resolve) => process.stdout.write(serializeMessage(message), resolve));
    if (!('method' in message)) {
      this.#listeners.get(message.id)?.written(!error && 'result' in message && message.result.isError !== true);
    }
    if (error) throw error;
  }

  override async close(): Promise<void> {
    await super.close();
    this.#onClosed();
  }
}
