import { describe, expect, it } from 'vitest';
import {
  type FoundCredential,
  standingProfiles,
  whyRenewPair,
  whyStale,
} from '../../../src/domain/auth/credential-plan.ts';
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
  it('a mesh defaults to strict durability, loopback, authentication and no TLS', () => {
    expect(planned({})).toMatchObject({
      mode: 'auth',
      host: '127.0.0.1',
      port: 4222,
      durability: 'strict',
      tls: false,
    });
  });

  it('a mesh keeps its earlier settings where an option is left out', () => {
    const first = planned({ host: '0.0.0.0', tls: true, durability: 'relaxed', layout: { history: 5 } });
    const second = planned({}, first);
    expect(second).toEqual(first);
    expect(planned({ host: '0.0.0.0' }, second)).toEqual(first);
    expect(planned({ layout: { quota: 9 } }, second).spaces.main).toEqual({ history: 5, quota: 9 });
  });

  it('a mesh remembers for each space whether it was last started with a manager', () => {
    expect(planned({}).managers).toBeUndefined();
    const first = planned({ manager: true });
    expect(planned({}, first).managers).toEqual({ main: true });
    const two = planned({ space: 'other', manager: false }, first);
    expect(two.managers).toEqual({ main: true, other: false });
    expect(planned({ manager: false }, two, true).managers).toEqual({ main: false, other: false });
  });

  it('asking for another host, port or TLS setting while the broker runs is refused, and the setting is named', () => {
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

  it('a mesh never changes between open and authenticated mode', () => {
    expect(planSettings({ ...bare, open: true }, planned({}), false)).toMatchObject({ kind: 'mode' });
    expect(planned({}, planned({ open: true })).mode).toBe('open');
  });

  it('a broker’s listen address is turned into a host that this machine can reach', () => {
    expect(['0.0.0.0', '::', '::1', '10.0.0.7', 'host'].map(reachableHost)).toEqual([
      '127.0.0.1',
      '127.0.0.1',
      '[::1]',
      '10.0.0.7',
      'host',
    ]);
  });
});

describe('stored credentials', () => {
  const nowMs = 1_000_000_000;
  const asked = { accounts: { agents: 'B', plane: 'A' }, system: 'SYS', nowMs, least: 0.25 };
  const { delivery, observer, evictor } = standingProfiles({ space: 'main', accounts: { agents: 'B', plane: 'A' } });
  const found = (profile: Profile, { iss = 'SYS', exp = nowMs / 1000 + 100 } = {}) => {
    const { publish, subscribe } = permissionsOf(profile, 'U');
    const nats = { type: 'user' as const, pub: { allow: [...publish] }, sub: { allow: [...subscribe] } };
    return { kind: 'found' as const, claims: { sub: 'U', iss, name: 'x', iat: nowMs / 1000 - 100, exp, nats } };
  };

  it('a credential saved in the workspace is reissued when it is missing, unreadable, of another account, or near or past expiry', () => {
    const why = (credential: FoundCredential) => whyStale(credential, delivery, asked);
    expect(why({ kind: 'missing' })).toBe('missing');
    expect(why({ kind: 'unreadable', why: 'no JWT' })).toBe('no JWT');
    expect(why(found(delivery, { iss: 'B' }))).toBe('of another account');
    expect(why(found(delivery, { iss: 'A', exp: nowMs / 1000 }))).toContain('expired');
    expect(why(found(delivery, { iss: 'A', exp: nowMs / 1000 + 20 }))).toContain('expires');
    expect(why(found(delivery, { iss: 'A' }))).toBeUndefined();
  });

  it.each(['pub', 'sub'] as const)(
    'a credential saved in the workspace is reissued when its %s permissions are outdated',
    (list) => {
      const credential = found(delivery, { iss: 'A' });
      credential.claims.nats[list].allow.pop();
      expect(whyStale(credential, delivery, asked)).toBe('has outdated permissions');
    },
  );

  it('the "observer" and "evictor" credentials are both due for renewal when either is expired or outdated', () => {
    const [watching, evicting] = [found(observer), found(evictor)];
    const why = (pair: { observer: FoundCredential; evictor: FoundCredential }) => whyRenewPair(pair, asked);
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
