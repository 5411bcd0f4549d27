/** The options of `connectAgent`, and the identity that follows from them. */

import type { InspectionEvent, Observer } from 'xstate';
import { type AgentBroker, brokerIn } from '../domain/client/agent-file.ts';
import { type AgentIdentity, readIdentity } from '../domain/client/agent-identity.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { parseSpace, parseToken } from '../domain/names.ts';
import { type Credential, readCreds } from '../services/credential.ts';
import type { Journal } from '../services/ports.ts';
import { aNumber, aWait, checkArgument, checkOptions, orDigits } from './check-options.ts';
import type { Standing } from './membership/memberships.ts';
import type { WatchIntervals } from './membership/plane-watch.ts';
import type { Tracing } from './tracing/tracing.ts';

type CredsText = string | Uint8Array;

export interface AgentOptions {
  /** URL of the broker: `nats://host:port`, or several with commas. Default: those in an exported `creds`. */
  readonly url?: string;
  /**
   * Content of the creds file that `cotal agent add` or `export` wrote. It also identifies the space and the lifecycle.
   * A function is called again when the broker refuses the credential or it lacks a permission, so the agent follows
   * its grants.
   */
  readonly creds?: CredsText | (() => CredsText | Promise<CredsText>);
  /**
   * Used instead of `creds` on an open mesh (`cotal up --open`), where names are not checked. Open mode is live-only:
   * nothing is stored, and there is no delivery daemon.
   */
  readonly open?: { readonly space: string; readonly name: string };
  /** Requires TLS: a plaintext broker is refused. Default: as in an exported `creds`, with its CA. */
  readonly tls?: { readonly caFile?: string };
  /** Name shown with posts and in presence. Default: the actor's name. */
  readonly name?: string;
  /** Announces the agent every 2 s, as this kind. Default: no presence. */
  readonly presence?: { readonly kind: string };
  /** Receives log events; `openJournal` creates one. Default: warnings and errors go to stderr. */
  readonly journal?: Journal;
  /** Called whenever the state of a membership changes. */
  readonly onStanding?: (standing: Standing) => void;
  /** Timeout of a request in milliseconds, without its time on a slow line. Default: 5000. */
  readonly timeoutMs?: number;
  /**
   * A post of a durable channel surfaces as its copy, or live if no daemon makes copies. In that case it still waits
   * this long for a copy, in milliseconds. Default: 0.
   */
  readonly preferDurableMs?: number;
  /**
   * How often to check the lease and channel rows. Default: every second while a membership is not durable yet,
   * otherwise every 10 s. During a read, the daemon's answers replace checks that are 10 s or more apart.
   */
  readonly watch?: WatchIntervals;
  /** How many posts are remembered to recognize duplicates, and as many that await their copies. Default: 10,000. */
  readonly remembered?: number;
  /** Receives every XState inspection event of the client's actors. They hold no post and no credential. */
  readonly inspect?: ((event: InspectionEvent) => void) | Observer<InspectionEvent>;
  /** Ends the wait of `connectAgent`. It has no effect on an agent that is connected. */
  readonly signal?: AbortSignal | undefined;
  /** @internal A `PassingOn`, in place of OpenTelemetry's spans. Any other value is a program's own, and is ignored. */
  readonly tracing?: Tracing;
}

/** Node.js fires a longer timer at once. */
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

/** Open mode has no lifecycles, so every agent has the same uid. */
const OPEN_UID = 'open'.padEnd(26, '0');

/** @throws Plane3Error `client.credential` or `credential.unreadable` if the text is not an agent's credential. */
export async function whoIs({
  creds,
  open,
}: AgentOptions): Promise<{ credential?: Credential; identity: AgentIdentity; broker?: AgentBroker | undefined }> {
  if (open !== undefined) {
    const member = { owner: 'local', actor: parseToken(open.name), uid: OPEN_UID };
    return { identity: { space: parseSpace(open.space), member } };
  }
  const text = await credsText(creds);
  const credential = readCreds(text, '(creds)');
  const identity = readIdentity(credential.claims);
  if (identity === undefined) {
    throw new Plane3Error('client.credential', { reason: 'its rights name no durable of its own' });
  }
  return { credential, identity, broker: brokerIn(text) };
}

async function credsText(creds: AgentOptions['creds']): Promise<string> {
  const given = typeof creds === 'function' ? await creds() : creds;
  if (typeof given === 'string') return given;
  if (given instanceof Uint8Array) return new TextDecoder().decode(given);
  const reason = given === undefined ? 'there is none' : 'creds must be text, a Buffer, or a function that returns one';
  throw new Plane3Error('client.credential', { reason });
}
