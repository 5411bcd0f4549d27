/** Checks of what expires. Each fails while there is still time to renew it. */
import { existsSync } from 'node:fs';
import type { NatsConnection } from '@nats-io/nats-core';
import type { Life, STANDING } from '../../domain/auth/credential-plan.ts';
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { AUTHORITY_RENEW_DAYS, authorityPath, lifeOf, RENEW_DAYS } from '../../services/local/keys/certificates.ts';
import { askCertificates, type ServedCertificate } from '../../services/nats/system/expiry.ts';
import type { CheckName } from './checks.ts';
import { type Fact, fact } from './fact.ts';

const DAY_MS = 86_400_000;
/** Share of its lifetime that a credential, or a short-lived certificate, must have left. */
export const LEAST_LEFT = 0.25;

const dateOf = (ms: number): string => new Date(ms).toISOString();

export function credentialFact(
  name: (typeof STANDING)[number],
  claims: Life | undefined,
  whyStale: string | undefined,
): Fact {
  const expiresAt = claims?.exp === undefined ? null : dateOf(claims.exp * 1000);
  const value = { ageMs: claims === undefined ? null : Date.now() - claims.iat * 1000, expiresAt };
  const words = whyStale ?? (expiresAt === null ? 'valid' : `valid until ${expiresAt}`);
  return fact(`credential.${name}`, whyStale === undefined, value, words);
}

/** @param observer Connects with the permissions of the observer. */
export async function certificateFacts(
  root: string,
  settings: MeshSettings,
  observer: () => Promise<NatsConnection>,
): Promise<Fact[]> {
  const { tls, servers, certificate, caFile } = settings;
  if (!tls && servers === undefined) return [];
  const isOurs = caFile === undefined && certificate === undefined && existsSync(authorityPath(root));
  const authority = isOurs ? [authorityFact(authorityPath(root), AUTHORITY_RENEW_DAYS)] : [];
  if (caFile !== undefined) authority.push(authorityFact(caFile, RENEW_DAYS));
  const aheadMs = aheadOf(certificate && lifeOf(certificate.certFile), RENEW_DAYS);
  const name = servers === undefined ? 'certificate.server' : 'certificate.nodes';
  try {
    const connection = await observer();
    return [
      ...authority,
      ...servedFacts(name, await askCertificates(connection).finally(() => connection.close()), aheadMs),
    ];
  } catch (error) {
    const why = messageOf(error);
    const hasExpired = why.includes('certificate has expired');
    return [...authority, fact(name, hasExpired ? false : null, null, hasExpired ? 'expired' : `unknown: ${why}`)];
  }
}

const aheadOf = (life: { from: number; to: number } | undefined, days: number): number =>
  Math.min(days * DAY_MS, life === undefined ? Number.POSITIVE_INFINITY : (life.to - life.from) * LEAST_LEFT);

function describeExpiry(expiresAt: number, aheadMs: number): string {
  const leftMs = expiresAt - Date.now();
  if (leftMs <= 0) return `expired at ${dateOf(expiresAt)}`;
  return `${leftMs < aheadMs ? 'expires at' : 'valid until'} ${dateOf(expiresAt)}`;
}

function authorityFact(path: string, days: number): Fact {
  const name = 'certificate.authority';
  const life = lifeOf(path);
  if (life === undefined) return fact(name, false, null, `${path} has no certificate`);
  const aheadMs = aheadOf(life, days);
  return fact(name, life.to - Date.now() >= aheadMs, { expiresAt: dateOf(life.to) }, describeExpiry(life.to, aheadMs));
}

function servedFacts(name: CheckName, served: readonly ServedCertificate[], aheadMs: number): Fact[] {
  if (served.length === 0) return [];
  const ends = served.flatMap(({ expiresAt }) => expiresAt ?? []);
  const value = served.map(({ expiresAt, ...each }) => ({ ...each, expiresAt: expiresAt ? dateOf(expiresAt) : null }));
  const due = served.filter(({ expiresAt }) => expiresAt !== undefined && expiresAt - Date.now() < aheadMs);
  if (due.length === 0 && ends.length < served.length) {
    return [fact(name, null, value, 'unknown: this version of nats-server does not report it')];
  }
  const nodes = served.some(({ to }) => to === 'routes') ? [...new Set(due.map(({ node }) => node))] : [];
  const words =
    describeExpiry(Math.min(...ends), aheadMs) + (nodes.length > 0 ? `; to renew: ${nodes.join(', ')}` : '');
  return [fact(name, due.length === 0, value, words)];
}
