/** The options of `connectAgent`, and how the agent's identity is derived from them. */

import type { InspectionEvent, Observer } from 'xstate';
import { type AgentIdentity, readIdentity } from '../domain/client/agent-identity.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { parseSpace, parseToken } from '../domain/names.ts';
import { encodingOf } from '../services/local/workspace/bounded-reads.ts';
import type { Journal } from '../services/ports.ts';
import { aNumber, aWait, checkArgument, checkOptions, orDigits } from './check-options.ts';
import { type CredsFile, readCredsFile } from './creds-file.ts';
import type { Standing } from './membership/memberships.ts';
import type { WatchIntervals } from './membership/plane-watch.ts';
import type { Tracing } from './tracing/tracing.ts';

type CredsText = string | Uint8Array;

export interface AgentOptions {
  /** URL of the broker: `nats://host:port`, or several separated by commas. Default: the URLs in an exported `creds`. */
  readonly url?: string;
  /**
   * Content of the creds file that `cotal agent add` or `export` wrote. It also identifies the space and the agent. If you pass
   * a function, it is called again whenever the broker refuses the credential or a permission is missing, so the agent picks up
   * changes of its grant.
   */
  readonly creds?: CredsText | (() => CredsText | Promise<CredsText>);
  /**
   * Used instead of `creds` on an open mesh (`cotal up --open`), where names are not checked. Open mode is live-only:
   * nothing is stored, and there is no delivery daemon.
   */
  readonly open?: { readonly space: string; readonly name: string };
  /** Requires TLS: a plaintext broker is refused. Default: the TLS setting and the CA in an exported `creds`. */
  readonly tls?: { readonly caFile?: string };
  /** The display name shown with the agent's posts and in its presence. Default: the agent's own name. */
  readonly name?: string;
  /** Publishes the agent's presence every 2 s, with this `kind`, such as agent or person. Default: no presence. */
  readonly presence?: { readonly kind: string };
  /** Receives log events; `openJournal` creates one. Default: warnings and errors go to stderr. */
  readonly journal?: Journal;
  /** Called whenever the state of a membership changes. */
  readonly onStanding?: (standing: Standing) => void;
  /**
   * Timeout of a request in milliseconds. The time to transfer data over a slow connection does not count. Default: 5000,
   * which for a post, a confirmation, a leave and a skip counts from the last progress.
   */
  readonly timeoutMs?: number;
  /** @internal A command's replacement for those 5000. */
  readonly defaultTimeoutMs?: number;
  /**
   * A post on a durable channel is normally read as its durable copy. While no daemon makes copies, it is read as a live
   * message instead, after waiting this many milliseconds for a copy. Default: 0.
   */
  readonly preferDurableMs?: number;
  /**
   * How often to poll whether a daemon is ready, and whether each joined channel is durable or live. Default: every second
   * while a membership is not durable yet, otherwise every 10 s. While the agent reads its inbox, the daemon's answers carry
   * the same information, so the slower polling is skipped if its interval is 10 s or more.
   */
  readonly watch?: WatchIntervals;
  /**
   * How many posts are remembered to recognize duplicates. The same limit applies separately to posts that were read live and
   * whose durable copies have not arrived yet. Default: 10,000.
   */
  readonly remembered?: number;
  /** Receives every XState inspection event of the client's actors. The events contain no posts and no credentials. */
  readonly inspect?: ((event: InspectionEvent) => void) | Observer<InspectionEvent>;
  /** Aborts `connectAgent` while it connects. It has no effect once the agent is connected. */
  readonly signal?: AbortSignal | undefined;
  /** @internal If this is a `PassingOn`, the client forwards its trace context and creates no spans. Other values are ignored. */
  readonly tracing?: Tracing;
}

/** The longest delay that a timer can have. Node.js fires a timer with a longer delay at once. */
export const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** @throws Plane3Error `client.option`. */
export function checkAgentOptions(options: AgentOptions): void {
  checkOptions(options, {
    timeoutMs: orDigits(aNumber(1, LONGEST_TIMER_MS)),
    preferDurableMs: aWait,
    remembered: orDigits(aNumber(0)),
  });
  for (const [name, interval] of Object.entries(options.watch ?? {})) {
    checkArgument(`watch.${name}`, interval, orDigits(aNumber(0, LONGEST_TIMER_MS)));
  }
}

/** The uid of every agent on an open mesh, where agents with the same name are not told apart. */
const OPEN_UID = 'open'.padEnd(26, '0');

/** @throws Plane3Error `client.credential` or `credential.unreadable` if the text is not an agent's credential. */
export async function whoIs({ creds, open }: AgentOptions): Promise<{ identity: AgentIdentity; file?: CredsFile }> {
  if (open !== undefined) {
    const member = { owner: 'local', actor: parseToken(open.name), uid: OPEN_UID };
    return { identity: { space: parseSpace(open.space), member } };
  }
  const file = readCredsFile(await credsText(creds));
  const identity = readIdentity(file.credential.claims);
  if (identity === undefined) {
    throw new Plane3Error('client.credential', { reason: 'its rights name no durable of its own' });
  }
  return { identity, file };
}

async function credsText(creds: AgentOptions['creds']): Promise<string> {
  const given = typeof creds === 'function' ? await creds() : creds;
  if (typeof given === 'string') return given;
  if (given instanceof Uint8Array) return new TextDecoder(encodingOf(Buffer.from(given))).decode(given);
  const reason = given === undefined ? 'there is none' : 'creds must be text, a Buffer, or a function that returns one';
  throw new Plane3Error('client.credential', { reason });
}
