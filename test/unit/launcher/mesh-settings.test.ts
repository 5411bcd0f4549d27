import { describe, expect, it } from 'vitest';
import { type FoundCredential, standingProfiles, whyStale, whyTorn } from '../../../src/domain/auth/credential-plan.ts';
import { permissionsOf } from '../../../src/domain/auth/permissions.ts';
import type { Profile } from '../../../src/domain/auth/profiles.ts';
import {
  type AskedSettings,
  type MeshSettings,
  planSettings,
  reachableHost,
} from '../../../src/domain/launcher/mesh-settings.ts';

const bare: AskedSettings = { space: 'main', open: false, tls: false, layout: {} };
const planned = (asked: Partial<AskedSettings>, kept?: MeshSettings, running = false): MeshSettings => {
  const plan = planSettings({ ...bare, ...asked }, kept, running);
  if (plan.kind !== 'planned') throw new Error(JSON.stringify(plan));
  return plan.settings;
};

describe('the settings of a mesh', () => {
  it('are strict, on loopback, with accounts and without TLS at first', () => {
    expect(planned({})).toMatchObject({
      mode: 'auth',
      host: '127.0.0.1',
      port: 4222,
      durability: 'strict',
      tls: false,
    });
  });

  it('stay what they were where an option is left out, in every round (UPD-20)', () => {
    const first = planned({ host: '0.0.0.0', tls: true, durability: 'relaxed', layout: { history: 5 } });
    const second = planned({}, first);
    expect(second).toEqual(first);
    expect(planned({ host: '0.0.0.0' }, second)).toEqual(first);
    expect(planned({ layout: { quota: 9 } }, second).spaces.main).toEqual({ history: 5, quota: 9 });
  });

  it('keep for each space whether it is to have a manager, as the last who said so wanted it', () => {
    expect(planned({}).managers).toBeUndefined();
    const first = planned({ manager: true });
    expect(planned({}, first).managers).toEqual({ main: true });
    const two = planned({ space: 'other', manager: false }, first);
    expect(two.managers).toEqual({ main: true, other: false });
    expect(planned({ manager: false }, two, true).managers).toEqual({ main: false, other: false });
  });

  it('are refused by name where the broker runs otherwise', () => {
    const kept = planned({});
    expect(planSettings({ ...bare, host: '0.0.0.0' }, kept, true)).toEqual({
      kind: 'otherwise',
      setting: 'host',
      have: '127.0.0.1',
      wanted: '0.0.0.0',
    });
    expect(planSettings({ ...bare, tls: true }, kept, true)).toMatchObject({
      setting: 'tls',
      have: 'off',
      wanted: 'on',
    });
    expect(planSettings({ ...bare, port: 9 }, kept, true)).toMatchObject({ setting: 'port' });
    expect(planned({ port: 0 }, kept, true).port).toBe(4222);
  });

  it('never change between open and authenticated', () => {
    expect(planSettings({ ...bare, open: true }, planned({}), false)).toMatchObject({ kind: 'mode' });
    expect(planned({}, planned({ open: true })).mode).toBe('open');
  });

  it('name an address that is reached from this machine', () => {
    expect(['0.0.0.0', '::', '::1', '10.0.0.7', 'host'].map(reachableHost)).toEqual([
      '127.0.0.1',
      '127.0.0.1',
      '[::1]',
      '10.0.0.7',
      'host',
    ]);
  });
});

describe('a standing credential', () => {
  const nowMs = 1_000_000_000;
  const asked = { accounts: { agents: 'B', plane: 'A' }, system: 'SYS', nowMs, least: 0.25 };
  const { delivery, observer, evictor } = standingProfiles({ space: 'main', accounts: { agents: 'B', plane: 'A' } });
  const found = (profile: Profile, { iss = 'SYS', exp = nowMs / 1000 + 100 } = {}) => {
    const { publish, subscribe } = permissionsOf(profile, 'U');
    const nats = { type: 'user' as const, pub: { allow: [...publish] }, sub: { allow: [...subscribe] } };
    return { kind: 'found' as const, claims: { sub: 'U', iss, name: 'x', iat: nowMs / 1000 - 100, exp, nats } };
  };

  it('is made anew when it is missing, unreadable, of another account, expired, or near its end', () => {
    const why = (credential: FoundCredential) => whyStale(credential, delivery, asked);
    expect(why({ kind: 'missing' })).toBe('missing');
    expect(why({ kind: 'unreadable', why: 'no JWT' })).toBe('no JWT');
    expect(why(found(delivery, { iss: 'B' }))).toBe('of another account');
    expect(why(found(delivery, { iss: 'A', exp: nowMs / 1000 }))).toContain('expired');
    expect(why(found(delivery, { iss: 'A', exp: nowMs / 1000 + 20 }))).toContain('expires');
    expect(why(found(delivery, { iss: 'A' }))).toBeUndefined();
  });

  it.each(['pub', 'sub'] as const)('is made anew when its permissions (%s) are those of another version', (list) => {
    const credential = found(delivery, { iss: 'A' });
    credential.claims.nats[list].allow.pop();
    expect(whyStale(credential, delivery, asked)).toBe('has outdated permissions');
  });

  it('of the system account is one pair: torn, expired or of another account, both are made anew (CRD-08)', () => {
    const [watching, evicting] = [found(observer), found(evictor)];
    const why = (pair: { observer: FoundCredential; evictor: FoundCredential }) => whyTorn(pair, asked);
    expect(why({ observer: watching, evictor: evicting })).toBeUndefined();
    expect(why({ observer: watching, evictor: { kind: 'missing' } })).toBeUndefined();
    expect(why({ observer: { kind: 'missing' }, evictor: evicting })).toBe('observer.creds: missing');
    expect(why({ observer: watching, evictor: found(evictor, { iss: 'OLD' }) })).toBe(
      'evictor.creds: of another account',
    );
    expect(
      why({ observer: found({ profile: 'observer', accounts: { agents: 'B', plane: 'B' } }), evictor: evicting }),
    ).toBe('observer.creds: has outdated permissions');
    expect(why({ observer: watching, evictor: found(evictor, { exp: 1 }) })).toContain('evictor.creds: expired');
  });
});
