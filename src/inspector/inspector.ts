/**
 * The inspector of a process: a page, the diagrams on it, and a WebSocket with everything that happens. It is
 * read-only. Every path begins with the token of this run; without it, even the page is refused.
 *
 *   /<token>/                the page
 *   /<token>/chart/<name>    the diagram of a machine
 *   /<token>/overview        the state and the counters of the daemon
 *   /<token>/room            how much room the store has
 *   /<token>/members?search= the members that stand worst
 *   /<token>/socket          everything that happens, one message each; with ?batched in arrays, for the page
 *   /<token>/socket?whole    the same with definitions and events, for Stately's inspector
 *   /<token>/stately         a page that embeds Stately's inspector and passes the messages on to it
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { createRequire } from 'node:module';
import { extname } from 'node:path';
import type { Duplex } from 'node:stream';
import { WebSocketServer } from 'ws';
import { catalogue, chartFile } from '../machines/catalogue.ts';
import type { Exhibit } from './metrics.ts';
import { membersOf, overviewOf, roomOf } from './overview.ts';
import { Ring } from './ring.ts';
import { type Answer, refusal, type Site } from './site.ts';
import type { Tap } from './tap.ts';
import { Viewers } from './viewers.ts';

export interface InspectorOptions {
  /** Such as delivery, up or manager. */
  readonly process: string;
  readonly root: string;
  readonly space: string;
  readonly scenes?: readonly string[] | undefined;
  readonly tap: Tap;
  readonly exhibit: () => Exhibit | undefined;
}

/** Where Stately hosts its inspector. Nothing is loaded from there unless somebody opens `/stately`. */
export const STATELY = 'https://stately.ai';
const MAX_MESSAGE_BYTES = 1_024;

const own =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
};
const here = (path: string): URL => new URL(path, import.meta.url);
const json = (value: object | null): Answer => ({ status: 200, type: 'application/json', body: JSON.stringify(value) });

/** Every file that is served, by its path after the token. */
const servedFiles = (): ReadonlyMap<string, URL | string> =>
  new Map<string, URL | string>([
    ['', here('page/inspector.html')],
    ['stately', here('page/stately.html')],
    ['panzoom.js', createRequire(import.meta.url).resolve('@panzoom/panzoom/dist/panzoom.es.js')],
    ...readdirSync(here('page/'))
      .filter((file) => /\.(js|css)$/.test(file))
      .map((file) => [file, here(`page/${file}`)] as const),
    ...catalogue.map(({ name }) => [`chart/${name}`, here(`../../diagrams/${chartFile(name)}`)] as const),
  ]);

export class Inspector implements Site {
  readonly token = randomBytes(24).toString('base64url');
  readonly viewers: Viewers;
  readonly #options: InspectorOptions;
  readonly #files = servedFiles();
  readonly #sockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: MAX_MESSAGE_BYTES,
    perMessageDeflate: false,
  });

  constructor(options: InspectorOptions) {
    const { process: name, space, scenes, tap } = options;
    const ring = new Ring(tap);
    this.#options = options;
    this.viewers = new Viewers({
      ring,
      hello: () => ({
        type: '@plane3.hello',
        process: name,
        space,
        pid: process.pid,
        scenes,
        last: ring.last,
        dropped: ring.dropped,
      }),
    });
  }

  async answer(path: string): Promise<Answer | undefined> {
    const { rest, query } = this.#admitted(path);
    if (rest === undefined) return NO_TOKEN;
    const { tap, exhibit } = this.#options;
    if (rest === 'overview') return json(overviewOf(tap, exhibit(), this.#options));
    if (rest === 'room') return json(await roomOf(exhibit()));
    if (rest === 'members') return json(await membersOf(exhibit(), new URLSearchParams(query).get('search') ?? ''));
    const file = this.#files.get(rest);
    if (file === undefined) return undefined;
    return {
      status: 200,
      type: types[extname(String(file))] ?? 'text/plain',
      body: await readFile(file),
      headers: { 'Content-Security-Policy': rest === 'stately' ? `${own}; frame-src ${STATELY}` : own },
    };
  }

  upgrade(path: string, request: IncomingMessage, socket: Duplex, head: Buffer): Answer | undefined {
    const { rest, query } = this.#admitted(path);
    if (rest === undefined) return NO_TOKEN;
    if (rest !== 'socket') return refusal(404, 'there is nothing here');
    if (this.viewers.isFull) return refusal(503, 'enough are watching');
    this.#sockets.handleUpgrade(request, socket, head, (open) => {
      this.viewers.add(open, socket, { whole: query === 'whole', batched: query === 'batched' });
    });
    return undefined;
  }

  close(): void {
    this.viewers.close();
  }

  /** Splits a path after the token. Empty if the token is missing or wrong. */
  #admitted(path: string): { rest?: string; query?: string } {
    const [, given = '', rest, query = ''] = /^\/([^/?]*)\/([^?]*)(?:\?(.*))?$/.exec(path) ?? [];
    return rest !== undefined && isSame(given, this.token) ? { rest, query } : {};
  }
}

const NO_TOKEN = refusal(403, 'without the token there is nothing to see: "cotal inspect" knows it');

const digest = (text: string) => createHash('sha256').update(text).digest();
const isSame = (one: string, other: string): boolean => timingSafeEqual(digest(one), digest(other));
