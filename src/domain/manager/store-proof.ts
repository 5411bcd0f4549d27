/**
 * The store proof: credentials must be renewed in the very store that the lease holder reads. The holder answers a
 * challenge with the identity of its store, signed with a key of its process. The lease row contains this key, attested
 * by a seed from the store. So a store with the same name but other content does not pass.
 */
import { z } from 'zod';
import { withoutSecrets } from '../errors/url-secrets.ts';

export const storeIdentitySchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('fs'), root: z.string().min(1) }),
  z.strictObject({ kind: z.literal('injected'), coordinate: z.string().min(1) }),
]);
/**
 * Identifies a secret store: the files of the workspace `root`, or a store of your own, for which `coordinate` is any
 * text that names it, such as its URL. Messages show a plain name or path, and a URL without its login and query.
 * They show any other text, such as a connection string, as `***`.
 */
export type StoreIdentity = z.infer<typeof storeIdentitySchema>;

/** The name by which stores are compared. It may contain a password, so it must not be shown. */
export const exactName = (identity: StoreIdentity): string =>
  identity.kind === 'fs' ? identity.root : `injected ${identity.coordinate}`;

/** A name or path, and a URL. In any other text, such as a connection string, a password may be anywhere. */
const PLAIN_FORMS = [
  /^([\w.-]+:\d+(?=\/|$))?[\p{L}\w./~-]*$/u,
  // An absolute path may have spaces, but one with options is a command line.
  /^\/(?!.* -)[\p{L}\w./~ -]*$/u,
  /^[\w+]+:\/\/([^\s/?#;,=]*@)?([\w.-]*|\[[\da-f:]+\])(:\d+)?(\/[\p{L}\w%./~-]*)?(\?.*)?$/u,
];

/** Name of the store for messages. */
export function storeName(identity: StoreIdentity): string {
  if (identity.kind === 'fs') return identity.root;
  return PLAIN_FORMS.some((form) => form.test(identity.coordinate)) ? withoutSecrets(identity.coordinate) : '***';
}

/** The name for a message that compares two stores. It marks a program's own store as "injected". */
const kindAndName = (identity: StoreIdentity): string =>
  `${identity.kind === 'fs' ? '' : 'injected '}${storeName(identity)}`;

const isSame = (one: StoreIdentity, other: StoreIdentity): boolean =>
  exactName(one) === exactName(other) && one.kind === other.kind;

/** Signed with the seed in the store: this key belongs to this run of this holder. */
export const attestationText = (of: { space: string; holder: string; incarnation: string; proofKey: string }): string =>
  JSON.stringify(['plane3.attestation.1', of.space, of.holder, of.incarnation, of.proofKey]);

/** Signed with the process key: which store the process reads. */
export const proofText = (of: {
  space: string;
  incarnation: string;
  challenge: string;
  identity: StoreIdentity;
}): string =>
  JSON.stringify(['plane3.store.1', of.space, of.incarnation, of.challenge, of.identity.kind, exactName(of.identity)]);

export type ProofVerdict =
  | { readonly kind: 'matched'; readonly incarnation: string }
  /** Proved to be another store: its name, or what differs. */
  | { readonly kind: 'mismatched'; readonly ours: string; readonly theirs: string }
  /** It cannot be determined, so the proof fails. */
  | { readonly kind: 'undetermined'; readonly reason: string };

/** What the verifier found out. Signatures are checked elsewhere, where the keys are. */
export interface ProofReading {
  readonly challenge: string;
  readonly ours: StoreIdentity;
  readonly answer: { readonly identity: StoreIdentity; readonly challenge: string; readonly incarnation: string };
  /** The lease row, read after the answer arrived. */
  readonly row: { readonly holder: string; readonly incarnation: string };
  /** The answer is signed with the key from the row. */
  readonly isSigned: boolean;
  /** The key from the row is attested by the seed in our own store. */
  readonly isAttested: boolean;
}

export function judgeProof(read: ProofReading): ProofVerdict {
  const { answer, row, ours } = read;
  const no = (reason: string): ProofVerdict => ({ kind: 'undetermined', reason });
  if (answer.challenge !== read.challenge) return no('the answer is to another challenge');
  if (answer.incarnation !== row.incarnation) {
    return no(`answered by ${answer.incarnation}, but the lease is held by ${row.holder}, ${row.incarnation}`);
  }
  if (!read.isSigned) return no('the answer is not signed by the key of the lease row');
  const [ourName, theirName] = [kindAndName(ours), kindAndName(answer.identity)];
  const mismatch = (theirs: string): ProofVerdict => ({ kind: 'mismatched', ours: ourName, theirs });
  if (!isSame(answer.identity, ours))
    return mismatch(theirName === ourName ? `${theirName} (the hidden parts differ)` : theirName);
  if (!read.isAttested) return mismatch(`${ourName} with another delivery credential in it`);
  return { kind: 'matched', incarnation: answer.incarnation };
}
