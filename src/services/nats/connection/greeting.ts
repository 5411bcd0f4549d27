/**
 * Reads a server's *greeting*, the `INFO` line that it sends first, without logging in. It uses a plain socket, which
 * can be closed at any time. The NATS client is not used, because it would leave its socket open if a server accepted
 * the connection and then sent nothing.
 */
import { createConnection } from 'node:net';
import { connect } from 'node:tls';
import { z } from 'zod';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { refuseOldServer } from '../../../domain/launcher/versions.ts';
import { parseAddress } from '../../../domain/servers.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';

export type Greeting = { readonly line: string } | { readonly why: string };

const LONGEST_LINE = 65_536;

export function greetingOf(url: string, timeoutMs: number, signal?: AbortSignal): Promise<Greeting> {
  return new Promise((resolve) => {
    const socket = createConnection(parseAddress(url));
    let heard: Greeting | undefined;
    const end = (outcome: Greeting) => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', cancel);
      socket.destroy();
      resolve(heard ?? outcome);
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
    const hear = (bytes: Buffer): void => {
      line += bytes;
      if (!line.includes('\n') && line.length <= LONGEST_LINE) return;
      const greeting = { line: line.split('\n')[0] ?? '' };
      heard = greeting;
      if (!infoOf(greeting.line)?.tls_required) return end(greeting);
      // The TLS handshake is completed first, because a server that requires TLS logs an error for a connection that
      // ends before it.
      const secured = connect({ socket: socket.off('data', hear), rejectUnauthorized: false });
      secured.on('error', () => end(greeting)).once('secureConnect', () => secured.end(() => end(greeting)));
    };
    socket.on('data', hear);
    socket.once('error', (error: NodeJS.ErrnoException) =>
      end({ why: `the broker cannot be reached (${error.code ?? error.message})` }),
    );
    socket.once('close', () => end({ why: 'the broker closed the connection' }));
    if (signal?.aborted) cancel();
  });
}

const infoSchema = z.object({
  server_id: z.string(),
  version: z.string(),
  jetstream: z.boolean().optional(),
  auth_required: z.boolean().optional(),
  nonce: z.string().optional(),
  tls_required: z.boolean().optional(),
  connect_urls: z.array(z.string()).optional(),
});
export type ServerInfo = z.infer<typeof infoSchema>;

export const infoOf = (line: string): ServerInfo | undefined =>
  shaped(infoSchema, readJson(Buffer.from(line.replace(/^INFO /, ''))));

/** Whether the greeting is from a nats-server without JetStream: it has shut JetStream down, or never had it. */
export function lacksJetStream(greeting: Greeting): boolean {
  const info = 'line' in greeting ? infoOf(greeting.line) : undefined;
  return info !== undefined && !info.jetstream;
}

/**
 * Parses a server's greeting, checks that a mesh can run on that server, and returns the parsed `INFO`.
 * @param otherLogin The error code to throw if the server asks for a token or a password.
 * @throws Plane3Error `server.unfit` or `up.broker-too-old` if no mesh can run on the server.
 */
export function fitServer(
  url: string,
  line: string,
  otherLogin: 'server.unfit' | 'start.unreachable' = 'server.unfit',
): ServerInfo {
  const unfit = (reason: string) => new Plane3Error('server.unfit', { url, reason });
  const info = infoOf(line);
  if (info === undefined) throw unfit('is not a nats-server');
  if (!info.jetstream) throw unfit('runs without JetStream');
  if (!info.auth_required) throw unfit('has no operator: it lets everybody in');
  // A server with a NATS operator always sends a nonce, a random challenge that the client signs to log in. So a server
  // that sends none has no operator. The check is not exact: a server without an operator also sends a nonce if its
  // users log in with keys (nkeys), and then passes.
  if (info.nonce) {
    refuseOldServer(url, info);
    return info;
  }
  const reason = 'has no operator: it asks for another login, such as a token or a password';
  throw otherLogin === 'server.unfit' ? unfit(reason) : new Plane3Error(otherLogin, { url, reason: `it ${reason}` });
}
