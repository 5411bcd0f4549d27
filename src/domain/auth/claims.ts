import { z } from 'zod';
import { readJson } from '../wire/message.ts';
import type { Accounts } from './accounts.ts';

/** The claims of a user JWT. The signature is not checked here; the broker does that. */

const userClaimsSchema = z.object({
  /** Public nkey of the user, which is also the connection id. */
  sub: z.string(),
  /** Public key of the signer. */
  iss: z.string(),
  name: z.string(),
  /** Seconds since the epoch. */
  iat: z.number(),
  /** Seconds since the epoch; absent if it never expires. */
  exp: z.number().optional(),
  nats: z.object({
    type: z.literal('user'),
    /** The user's account, if a signing key of the account issued the JWT. */
    issuer_account: z.string().optional(),
    tags: z.array(z.string()).optional(),
    pub: z.object({ allow: z.array(z.string()).optional() }).optional(),
    sub: z.object({ allow: z.array(z.string()).optional() }).optional(),
  }),
});
export type UserClaims = z.infer<typeof userClaimsSchema>;

/** Reads the claims of a user JWT; undefined for anything else. */
export function readUserClaims(jwt: string): UserClaims | undefined {
  const [, body, signature, ...rest] = jwt.split('.');
  if (body === undefined || signature === undefined || rest.length > 0) return undefined;
  const parsed = userClaimsSchema.safeParse(readEncodedJson(body));
  return parsed.success ? parsed.data : undefined;
}

/** The account that a user belongs to. */
export const accountOf = (claims: UserClaims): string => claims.nats.issuer_account ?? claims.iss;

const AGENTS_TAG = 'agents:';
/** Tells a user of the plane's account where the agents of its space are. Tags are in lower case. */
export const agentsTag = (account: string): string => AGENTS_TAG + account.toLowerCase();

/** The accounts of the space, from the claims of its daemon or manager. */
export function accountsIn(claims: UserClaims): Accounts {
  const plane = accountOf(claims);
  const tag = claims.nats.tags?.find((each) => each.startsWith(AGENTS_TAG));
  return { plane, agents: tag?.slice(AGENTS_TAG.length).toUpperCase() ?? plane };
}

/** Parses UTF-8 JSON in base64url; undefined if it is not valid. */
function readEncodedJson(text: string): unknown {
  if (/[^\w-]/.test(text) || text.length % 4 === 1) return undefined;
  const binary = atob(text.replaceAll('-', '+').replaceAll('_', '/'));
  if (/[\x80-\xff]/.test(binary)) return readJson(Uint8Array.from(binary, (char) => char.charCodeAt(0)));
  // Claims are usually ASCII, which needs no decoding.
  try {
    return JSON.parse(binary);
  } catch {
    return undefined;
  }
}
