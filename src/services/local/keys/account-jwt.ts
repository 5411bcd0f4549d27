/**
 * The JWTs of a space's accounts. Besides what the broker reads, each has the claim `plane3`, from which any copy of the
 * workspace can tell all that is known about its revocations and signing keys.
 */
import { randomBytes } from 'node:crypto';
import type { Account } from '@nats-io/jwt';
import { z } from 'zod';
import { servicesOf } from '../../../domain/auth/accounts.ts';
import {
  FIRST_SIGNER,
  type Listed,
  listFor,
  listOf,
  type Revocations,
  SIGNER,
  withList,
} from '../../../domain/auth/revocations.ts';
import { NO_LIMIT } from '../../../domain/launcher/connection-limit.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import { type SigningPair, signJwt } from '../../credential.ts';
import { type SpaceKeys, signingPair } from './space-keys.ts';

/** The broker decodes no JWT above 1 MiB, and nodes send each other a JWT together with its account's key. */
export const ACCOUNT_JWT_LIMIT = 1024 * 1024 - 64;

/** -1 means no limit: an account may use whatever the broker has. */
export const LIMITS = {
  subs: -1,
  data: -1,
  payload: -1,
  imports: -1,
  exports: -1,
  wildcards: true,
  conn: -1,
  leaf: -1,
} as const;
const STORE_LIMITS = { ...LIMITS, mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 } as const;

/** So many of the revocations, in their order, have this signer and this end. The rest have `FIRST_SIGNER` and no end. */
const runSchema = z.tuple([z.int().min(1), z.string().regex(SIGNER), z.int().nullable()]);
const limitSchema = z.object({ nats: z.object({ limits: z.object({ conn: z.int() }) }) });
const claimsSchema = z.object({
  iat: z.number(),
  sub: z.string(),
  nats: z.object({
    revocations: z.record(z.string(), z.int()).default({}),
    imports: z.array(z.object({ account: z.string() })).default([]),
  }),
  plane3: z
    .object({ signingKeys: z.array(z.int()), droppedKeys: z.array(z.int()), runs: z.array(runSchema) })
    .default({ signingKeys: [], droppedKeys: [], runs: [] }),
});

export interface AccountJwt {
  readonly jwt: string;
  readonly account: string;
  readonly issuedAt: number;
  /** The account that it imports from. */
  readonly plane: string | undefined;
  readonly revocations: Revocations;
  readonly connectionLimit?: number;
}

const bodyOf = (jwt: string): unknown => readJson(Buffer.from(jwt.split('.')[1] ?? '', 'base64url'));

const connectionLimitIn = (body: unknown): number => shaped(limitSchema, body)?.nats.limits.conn ?? NO_LIMIT;

/** Undefined unless this operator signed it: the broker stores whatever it is sent. */
export function readAccountJwt(jwt: string, operator: SigningPair): AccountJwt | undefined {
  const dot = jwt.lastIndexOf('.');
  const signature = Buffer.from(jwt.slice(dot + 1), 'base64url');
  if (!operator.verify(Buffer.from(jwt.slice(0, dot)), signature)) return undefined;
  const body = bodyOf(jwt);
  const claims = shaped(claimsSchema, body);
  if (claims === undefined) return undefined;
  const { iat, sub, nats, plane3 } = claims;
  const facts = plane3.runs.flatMap(([count, signer, end]) => Array(count).fill({ signer, end: end ?? undefined }));
  const list = Object.entries(nats.revocations)
    .filter(([user]) => user.startsWith('U'))
    .map(([user, at], nth): Listed => [user, { at, signer: FIRST_SIGNER, ...facts[nth] }]);
  return {
    jwt,
    account: sub,
    issuedAt: iat,
    plane: nats.imports[0]?.account,
    revocations: withList(plane3, list),
    connectionLimit: connectionLimitIn(body),
  };
}

interface Content {
  readonly nats: object;
  readonly plane3: object;
}

/** The same input gives the same text, in whatever order the users were revoked. */
function contentOf(nats: Partial<Account>, list: Listed[], keys?: Revocations): Content {
  const byRun = list
    .map(([user, each]) => ({ user, ...each, order: `${each.signer} ${each.end ?? ''} ${user}` }))
    .sort((a, b) => (a.order > b.order ? -1 : 1));
  const runs: z.infer<typeof runSchema>[] = [];
  for (const { signer, end = null } of byRun) {
    const last = runs.at(-1);
    if (last?.[1] === signer && last[2] === end) last[0] += 1;
    else runs.push([1, signer, end]);
  }
  const revocations = list.length > 0 && { revocations: Object.fromEntries(byRun.map(({ user, at }) => [user, at])) };
  return {
    nats: { ...nats, ...revocations, type: 'account', version: 2 },
    plane3: { signingKeys: keys?.signingKeys ?? [], droppedKeys: keys?.droppedKeys ?? [], runs },
  };
}

/**
 * Gives each account of a space the JWT that says what `keys` says. The newest one that exists is used if it does: a new
 * JWT for the plane makes the broker drop the answers that agents are waiting for.
 * @param held The JWTs that servers have.
 */
export function signSpace(keys: SpaceKeys, operator: SigningPair, held: readonly AccountJwt[] = []): SpaceKeys {
  const { space, plane } = keys;
  const sign = (name: string, { account, accountJwt }: NonNullable<SpaceKeys['plane']>, content: Content): string => {
    const jwts = new Set([accountJwt, ...held.flatMap((each) => (each.account === account.publicKey ? each.jwt : []))]);
    const [newest, next] = [...jwts]
      .filter((jwt) => jwt !== '')
      .map((jwt) => ({ jwt, ...(bodyOf(jwt) as Content & { iat: number }) }))
      .sort((a, b) => b.iat - a.iat);
    const says = ({ nats, plane3 }: Content): string => JSON.stringify([nats, plane3]);
    if (newest !== undefined && newest.iat !== next?.iat && says(newest) === says(content)) return newest.jwt;
    // Nodes keep the later of two JWTs, by whole seconds. Within one second, a node that missed a revocation would undo
    // it on the others.
    const iat = Math.max(Math.floor(Date.now() / 1000), (newest?.iat ?? 0) + 1);
    const jti = randomBytes(16).toString('hex');
    return signJwt({ jti, iat, name: `${name} ${space}`, sub: account.publicKey, ...content }, operator);
  };
  const signing_keys = keys.signingKeys.map((number) => signingPair(keys, number).publicKey);
  if (plane === undefined) {
    const content = contentOf({ limits: STORE_LIMITS, signing_keys }, listOf(keys), keys);
    return { ...keys, accountJwt: sign('space', keys, content) };
  }
  const exports = servicesOf(space).map(({ subject, streamed }) => ({
    subject,
    type: 'service',
    response_type: streamed ? 'Stream' : 'Singleton',
  })) as NonNullable<Account['exports']>;
  const imports = servicesOf(space).map(({ subject, importedAs }) => ({
    subject,
    type: 'service',
    account: plane.account.publicKey,
    ...(importedAs === undefined ? {} : { local_subject: importedAs }),
  })) as NonNullable<Account['imports']>;
  // Every signer keeps the limit that the broker has: a lower one would disconnect agents.
  const inForce = held.find(({ account }) => account === keys.account.publicKey)?.connectionLimit;
  const conn = keys.connectionLimit ?? inForce ?? connectionLimitIn(bodyOf(keys.accountJwt));
  const ofAgents = contentOf({ limits: { ...LIMITS, conn }, imports, signing_keys }, listFor('agents', keys), keys);
  const ofPlane = contentOf(
    { limits: STORE_LIMITS, exports, signing_keys: [plane.signing.publicKey] },
    listFor('plane', keys),
  );
  return {
    ...keys,
    accountJwt: sign('space', keys, ofAgents),
    plane: { ...plane, accountJwt: sign('plane', plane, ofPlane) },
  };
}

/** How many bytes the larger JWT of a space can still grow; negative if the broker would not take it. */
export const roomIn = ({ accountJwt, plane }: SpaceKeys): number =>
  ACCOUNT_JWT_LIMIT - Math.max(accountJwt.length, plane?.accountJwt.length ?? 0);
