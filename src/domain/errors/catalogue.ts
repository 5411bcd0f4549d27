import { agentErrors } from './agents.ts';
import { backupErrors } from './backup.ts';
import { brand } from './brand.ts';
import { brokerErrors } from './broker.ts';
import { cliErrors } from './cli.ts';
import { clientErrors } from './client.ts';
import { clusterErrors } from './cluster.ts';
import { type ErrorEntry, fill, fillAdvice, type Placeholders } from './define.ts';
import { deliveryErrors } from './delivery.ts';
import type { FactsOf } from './facts.ts';
import { inspectorErrors } from './inspector.ts';
import { keyErrors } from './keys.ts';
import { launcherErrors } from './launcher.ts';
import { linkErrors } from './link.ts';
import { mcpErrors } from './mcp.ts';
import { nameErrors } from './names.ts';
import { providerErrors } from './provider.ts';
import { questionErrors } from './questions.ts';
import { repairErrors } from './repair.ts';
import { sessionErrors } from './session.ts';
import { storageErrors } from './storage.ts';
import { timerErrors } from './timers.ts';
import { factsWithoutSecrets, withoutLogins } from './url-secrets.ts';
import { workErrors } from './work.ts';

/** Every error that plane3 can report, by code. */
export const errorCatalogue = {
  ...nameErrors,
  ...brokerErrors,
  ...agentErrors,
  ...keyErrors,
  ...deliveryErrors,
  ...launcherErrors,
  ...clusterErrors,
  ...clientErrors,
  ...questionErrors,
  ...mcpErrors,
  ...cliErrors,
  ...workErrors,
  ...sessionErrors,
  ...providerErrors,
  ...inspectorErrors,
  ...linkErrors,
  ...timerErrors,
  ...storageErrors,
  ...repairErrors,
  ...backupErrors,
} as const satisfies Record<string, ErrorEntry>;

export type ErrorCode = keyof typeof errorCatalogue;

type Names<C extends ErrorCode> = Placeholders<(typeof errorCatalogue)[C]['template' | 'help']>;

/** The facts that an error has: one for each placeholder of its template and help. */
export type ErrorFacts<C extends ErrorCode> = C extends ErrorCode ? FactsOf<C, Names<C>> : never;

const ADVISES_GRANT = /--add-(read|post) \{channel\}/;
/** A direct channel, or a pattern that covers one. It may be quoted for a shell. */
const COVERS_DIRECT = /^'?(>|(to|\*)\.[^.]+)'?$/;
/** Replaces the advice of a grant that would open the direct posts of other agents. */
const DIRECT_HELP =
  'Direct posts are private, so grant only other channels, by their names. An agent that has "--direct" from "cotal agent grant" posts and asks with --to, and finds what it has sent in the history of to.NAME.';

/**
 * The class of all errors that plane3 reports. `code` identifies the error, `message` describes it, and `help` says
 * what was left unchanged and what to do next.
 */
export class Plane3Error<C extends ErrorCode = ErrorCode> extends Error {
  /** Identifies the kind of error, such as `post.denied`. */
  readonly code: C;
  /** The values that the message and the help are made from, such as a channel or an id. Each code has its own. */
  readonly facts: ErrorFacts<C>;

  /** Creates the error with this code, and fills its message in from `facts`. */
  constructor(code: C, facts: ErrorFacts<C>, options?: { cause?: unknown }) {
    const shown = factsWithoutSecrets(facts);
    super(withoutLogins(fill(errorCatalogue[code].template, shown, withoutLogins)), options);
    this.name = 'Plane3Error';
    this.code = code;
    this.facts = shown;
  }

  /** Returns whether the error has this code. In TypeScript, that narrows the type of `facts`. */
  is<K extends ErrorCode>(code: K): this is Plane3Error<K> {
    return this.code === (code as ErrorCode);
  }

  /** Advice for a person: what was left unchanged, and what to do next. */
  get help(): string {
    const { help } = errorCatalogue[this.code];
    const opensDirect = ADVISES_GRANT.test(help) && COVERS_DIRECT.test(Object(this.facts).channel);
    return withoutLogins(fillAdvice(opensDirect ? DIRECT_HELP : help, this.facts));
  }

  /** The exit code of a command that fails with this error. */
  get exit(): number {
    const entry: ErrorEntry = errorCatalogue[this.code];
    return entry.exit ?? 1;
  }
}
brand(Plane3Error, 'Plane3Error');

/** Message of anything that was thrown. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** What rails, log lines and `--json` contain about an error. */
export const describeError = (error: unknown): { code: string; message: string } =>
  error instanceof Plane3Error
    ? { code: error.code, message: error.message }
    : { code: 'unexpected', message: messageOf(error) };
