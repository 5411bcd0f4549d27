/** The server of a scripted model. It records what each request has shown the model. */
import { createServer } from 'node:http';
import type { AddressInfo, Server } from 'node:net';
import { json } from 'node:stream/consumers';

export type Step = { tool: string; input: object } | { text: string } | { status: number };

export interface Seen {
  /** The schemas of our tools as the application offers them, by name. */
  readonly tools: Record<string, { properties: Record<string, object> }>;
  /** The results of the tool calls so far. */
  readonly results: string[];
  /** All that the user has said. */
  readonly prompt: string;
  /** All that has come since the model's last step, as JSON. */
  readonly news: string;
}

/** How an application talks to its model. */
export interface Wire {
  read(request: unknown): Seen;
  /** The events of a streamed answer. */
  write(step: Exclude<Step, { status: number }>, nth: number): object[];
}

/** Our JSON in a result, without what the application has put around it. */
export const answerIn = (result = '') => JSON.parse(result.slice(result.indexOf('{'), result.lastIndexOf('}') + 1));

type Script = readonly (Step | ((seen: Seen) => Step | Promise<Step>))[];

export function serveModel(listener: Server) {
  /** By the first part of the path, so that sessions can run side by side. */
  const plays = new Map<string, { wire: Wire; script: Script; seen: Seen[] }>();
  const { port } = listener.address() as AddressInfo;
  const server = createServer(async (request, response) => {
    const isTurn = request.method === 'POST' && !request.url?.includes('count_tokens');
    const playing = plays.get(request.url?.split('/')[1] ?? '') ?? plays.get('');
    if (!isTurn || playing === undefined) return void response.writeHead(404).end();
    const { wire, script, seen } = playing;
    const now = wire.read(await json(request));
    const next = script[Math.min(seen.push(now), script.length) - 1];
    // A script that fails ends the turn, so that the test can say what the model was shown.
    const step = await Promise.try(() => (typeof next === 'function' ? next(now) : next)).catch((error) => ({
      text: `${error} after ${now.results.at(-1)}`,
    }));
    if ('status' in step) {
      response.writeHead(step.status, { 'content-type': 'application/json' });
      return void response.end(JSON.stringify({ error: { code: step.status, message: 'scripted failure' } }));
    }
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    for (const event of wire.write(step, seen.length)) {
      response.write(`${'type' in event ? `event: ${event.type}\n` : ''}data: ${JSON.stringify(event)}\n\n`);
    }
    response.end();
  }).listen(listener);
  const at = (name: string) => ({
    url: `http://127.0.0.1:${port}${name && `/${name}`}`,
    /** Answers each request with the next step, and any further one with the last. The result grows with them. */
    play(wire: Wire, ...script: Script): Seen[] {
      const seen: Seen[] = [];
      plays.set(name, { wire, script, seen });
      return seen;
    },
  });
  return {
    ...at(''),
    at,
    close(): void {
      server.closeAllConnections();
      server.close();
    },
  };
}
