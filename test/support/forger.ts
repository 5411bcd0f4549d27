/** The agent eve, who posts within her grants but chooses every byte. Her texts are Latin-1: a character is a byte. */
import * as fc from 'fast-check';
import { readCreds } from '../../src/services/credential.ts';
import { connectOnce } from '../../src/services/nats/connection/connect.ts';

export interface RawPost {
  readonly channel: string;
  /** The whole block of headers, with its first line. */
  readonly head?: string;
  readonly body: string;
  readonly reply?: string;
}

export const subjectOf = (name: string, channel: string): string => `cotal.main.chat.local.${name}.${channel}`;

export const headWith = (headers: readonly (readonly [string, string])[], status = ''): string =>
  [`NATS/1.0${status}`, ...headers.map(([name, value]) => `${name}: ${value}`), '', ''].join('\r\n');

/** A valid body, if this agent sends it on this channel. */
export function bodyOf(name: string, channel: string, replyTo?: string): string {
  const from = { id: `local.${name}`, name: 'bob' };
  const parts = [{ kind: 'text', text: 'forged' }];
  return JSON.stringify({ id: '', ts: 1, space: 'main', from, channel, replyTo, parts });
}

const addressOf = ({ channel, reply = '' }: RawPost): string => `${subjectOf('eve', channel)} ${reply}`;

function bytesOf(post: RawPost): Buffer {
  const { head = '', body } = post;
  const size = head.length + body.length;
  const line = head === '' ? `PUB ${addressOf(post)} ${size}` : `HPUB ${addressOf(post)} ${head.length} ${size}`;
  return Buffer.from(`${line}\r\n${head}${body}\r\n`, 'latin1');
}

/** Resolves when CHAT has stored or refused them all. nats.js checks more than other clients, so its checks are left out. */
export async function postRaw(url: string, creds: string, posts: readonly RawPost[]): Promise<void> {
  const ca = /-----BEGIN CERTIFICATE.*END CERTIFICATE-----/s.exec(creds)?.[0];
  const dial = () =>
    connectOnce({ url, name: 'eve', credential: readCreds(creds, 'eve'), tls: ca && { ca }, timeoutMs: 30_000 });
  const hasReturn = (post: RawPost): boolean => addressOf(post).includes('\r');
  // The broker can misread a line with a carriage return, and then closes the connection.
  for (const post of posts.filter(hasReturn)) {
    const own = await dial();
    own.protocol.sendCommand(bytesOf(post));
    await Promise.any([own.flush(), own.closed()]);
    await own.close();
  }
  const connection = await dial();
  try {
    for (const post of posts) if (!hasReturn(post)) connection.protocol.sendCommand(bytesOf(post));
    await connection.request(subjectOf('eve', 'to.nobody'), bodyOf('eve', 'to.nobody'), { timeout: 60_000 });
  } finally {
    await connection.close();
  }
}

const APPENDED = ['Subject', 'Sequence', 'Time-Stamp', 'Stream', 'Num-Pending', 'Last-Sequence'];
const OF_STATUSES = ['UpTo-Sequence', 'Pending-Messages', 'Consumer-Stalled', 'Last-Consumer', 'Pin-Id'];
const ACTED_ON = [
  ...['Msg-Id', 'Msg-Size', 'Rollup', 'TTL', 'Marker-Reason', 'Incr', 'Request-Info', 'Stream-Source'],
  ...['Expected-Stream', 'Expected-Last-Sequence', 'Batch-Id', 'Batch-Commit', 'Trace-Dest', 'Trace-Only'],
  ...['Schedule', 'Schedule-Target', 'Schedule-Next', 'Scheduler'],
];
const OURS = [
  'Plane3-Writer',
  'Plane3-Member',
  'Plane3-Entry',
  'Plane3-Parked',
  'Cotal-Delivery-Frame',
  'KV-Operation',
];

const ofBroker = (names: string[]) => fc.constantFrom(...names).map((name) => `Nats-${name}`);
const knownName = fc.oneof(ofBroker(APPENDED), ofBroker([...OF_STATUSES, ...ACTED_ON]), fc.constantFrom(...OURS));

export const headerName = fc.oneof(
  { weight: 3, arbitrary: knownName },
  fc.mixedCase(knownName),
  knownName.map((name) => `X-${name}`),
);
export const statusLine = fc.constantFrom(
  '',
  '',
  ' 100 Idle Heartbeat',
  ' 204 EOB',
  ' 404 No Results',
  ' 409 Consumer Deleted',
);

const anyBytes = fc.uint8Array({ minLength: 1 }).map((bytes) => Buffer.from(bytes).toString('latin1'));
const VALUES = ['0', '1', '-1', '999999', 'all', 'sub', 'purge', 'true', 'DEL', '1s', '2001-01-01T00:00:00Z'];

/** Ends of a subject: no UTF-8, blanks of Unicode, control characters, and what looks like the id of a subscription. */
const oddEnd = fc.oneof(
  fc.constantFrom('\xfc', '\xf6', '\xc2\xa0', '\v', '\0', '\x7f', '\r', '\rx', '\r1', '\r1\r2\r3'),
  anyBytes.map((text) => text.replace(/[ \t\n.]/g, '_')),
);

/** Posts that claim to be of alice or bob, or reply to this question, in any way that a sender can. */
export function forgeries(replyTo: string): fc.Arbitrary<RawPost> {
  const claim = fc.tuple(fc.constantFrom('alice', 'bob', 'eve'), fc.constantFrom('to.alice', 'to.bob', 'team.plan'));
  return claim.chain(([name, channel]) => {
    const claimed = subjectOf(name, channel);
    const headers = fc.array(fc.tuple(headerName, fc.oneof(fc.constantFrom(claimed, ...VALUES), anyBytes)), {
      maxLength: 4,
    });
    const wellFormed = fc
      .tuple(headers, statusLine)
      .map(([some, status]) => headWith([...some, ['Nats-Subject', claimed]], status));
    const cut = fc.tuple(wellFormed, fc.integer({ min: 1, max: 6 })).map(([head, bytes]) => head.slice(0, -bytes));
    return fc.record({
      channel: fc.oneof(
        fc.constant(channel),
        oddEnd.map((end) => channel + end),
        fc.constantFrom('to.*', 'team.*', 'team.>', 'team.>.plan', `team.${'x'.repeat(5_000)}`),
      ),
      head: fc.oneof({ weight: 3, arbitrary: wellFormed }, { weight: 2, arbitrary: fc.constant('') }, cut, anyBytes),
      body: fc.oneof({ weight: 5, arbitrary: fc.constant(bodyOf(name, channel, replyTo)) }, anyBytes),
      reply: fc.oneof(
        fc.constantFrom(undefined, claimed),
        oddEnd.map((end) => `reply${end}`),
      ),
    });
  });
}
