/**
 * Reads what a server says first, and sends nothing. It uses a plain socket, which can be closed at any time: when a
 * server accepts a connection and stays silent, the NATS client keeps the socket of its dial open.
 */
import { createConnection } from 'node:net';
import { parseAddress } from '../../../domain/servers.ts';

export type Greeting = { readonly line: string } | { readonly why: string };

const LONGEST_LINE = 65_536;

export function greetingOf(url: string, timeoutMs: number, signal?: AbortSignal): Promise<Greeting> {
  return new Promise((resolve) => {
    const socket = createConnection(parseAddress(url));
    const end = (outcome: Greeting) => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', cancel);
      socket.destroy();
      resolve(outcome);
    };
    const cancel = () => end({ why: 'it was given up' });
    const timer = setTimeout(
      () =>
        end({
          why: socket.connecting ? 'no connection in time' : 'the broker accepts connections but does not answer',
        }),
      timeoutMs,
    );
    signal?.addEventListener('abort', cancel, { once: true });
    let line = '';
    socket.on('data', (bytes) => {
      line += bytes;
      if (line.includes('\n') || line.length > LONGEST_LINE) end({ line: line.split('\n')[0] ?? '' });
    });
    socket.once('error', (error: NodeJS.ErrnoException) =>
      end({ why: `the broker cannot be reached (${error.code ?? error.message})` }),
    );
    socket.once('close', () => end({ why: 'the broker closed the connection' }));
    if (signal?.aborted) cancel();
  });
}
