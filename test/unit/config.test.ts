import { describe, expect, it } from 'vitest';
import { readManagerNumbers, readNumbers, variableOf } from '../../src/domain/config.ts';
import { numbers } from '../../src/domain/daemon/numbers.ts';
import { Plane3Error } from '../../src/domain/errors/catalogue.ts';

const refusal = (env: Record<string, string>) => {
  try {
    readNumbers(env);
  } catch (error) {
    return error instanceof Plane3Error ? `${error.code} ${error.message}` : String(error);
  }
  return 'accepted';
};

describe('daemon settings from the environment', () => {
  it('the daemon uses its default settings when no environment variable is set', () => {
    expect(readNumbers({ PATH: '/bin', COTAL_HOME: 'x' })).toEqual(numbers);
  });

  it.each(Object.keys(numbers))('an environment variable overrides the daemon setting %s', (name) => {
    const variable = variableOf(name);
    expect(variable).toMatch(/^COTAL_DELIVERY_[A-Z_]+$/);
    const value = name === 'brokerGoneBackstopMs' ? 70_000 : 777;
    expect(readNumbers({ [variable]: String(value) })[name as keyof typeof numbers]).toBe(value);
  });

  it('the daemon’s settings have the documented environment variable names', () => {
    expect(
      ['brokerGoneMs', 'brokerGoneBackstopMs', 'pingIntervalMs', 'maxPingOut', 'leaseTtlMs'].map(variableOf),
    ).toEqual([
      'COTAL_DELIVERY_BROKER_GONE_MS',
      'COTAL_DELIVERY_BROKER_GONE_BACKSTOP_MS',
      'COTAL_DELIVERY_PING_INTERVAL_MS',
      'COTAL_DELIVERY_MAX_PING_OUT',
      'COTAL_DELIVERY_LEASE_TTL_MS',
    ]);
  });

  it.each(['COTAL_DELIVERY_LEASE_TTL', 'COTAL_DELIVERY_', 'COTAL_DELIVERY_NONSENSE', 'COTAL_DELIVERY_lease_ttl_ms'])(
    'the daemon refuses the unknown environment variable %s by name',
    (variable) => {
      expect(refusal({ [variable]: '5' })).toMatch(new RegExp(`^config\\.unknown .*${variable}`));
    },
  );

  it.each([
    '0',
    '-1',
    '1.5',
    '1e3',
    '0x10',
    '',
    ' 5',
    '5 ',
    'x',
    '2147483648',
    '99999999999999999999',
    'NaN',
    'Infinity',
    '٣',
  ])('the daemon refuses "%s" for a numeric setting, because it is not a plain integer from 1 to 2^31 - 1', (input) => {
    const told = refusal({ COTAL_DELIVERY_LEASE_TTL_MS: input });
    expect(told).toMatch(/^config\.value .*COTAL_DELIVERY_LEASE_TTL_MS/);
    expect(told).toContain(`"${input}"`);
  });

  it('a daemon setting accepts the longest delay that a Node timer supports', () => {
    expect(readNumbers({ COTAL_DELIVERY_SURVEY_MS: '2147483647' }).surveyMs).toBe(2_147_483_647);
  });

  it('the daemon setting brokerGoneBackstopMs defaults to four times brokerGoneMs, and is never less than brokerGoneMs', () => {
    const read = (env: Record<string, string>) => readNumbers(env).brokerGoneBackstopMs;
    expect(read({ COTAL_DELIVERY_BROKER_GONE_MS: '20000' })).toBe(80_000);
    expect(read({ COTAL_DELIVERY_BROKER_GONE_MS: '20000', COTAL_DELIVERY_BROKER_GONE_BACKSTOP_MS: '5' })).toBe(20_000);
    expect(read({ COTAL_DELIVERY_BROKER_GONE_MS: '2000000000' })).toBe(2_147_483_647);
  });

  it.each([
    [{ TTL: '8000', FENCE: '6000' }, 3_000],
    [{ RENEW: '25000' }, 12_500],
    [{ RENEW: '24999' }, 24_999],
  ])('with lease settings %j, a daemon renews every %i ms, before its fence ends', (set, renewMs) => {
    const env = Object.entries(set).map(([name, value]) => [`COTAL_DELIVERY_LEASE_${name}_MS`, value]);
    expect(readNumbers(Object.fromEntries(env)).leaseRenewMs).toBe(renewMs);
  });

  it.each([
    [{}, [10_000, 8_000, 3_000]],
    [{ TTL: '60000', FENCE: '50000', RENEW: '20000' }, [10_000, 9_000, 4_500]],
    [{ TTL: '2000', FENCE: '1000' }, [10_000, 1_000, 500]],
  ])('with lease settings %j, a manager renews before its fence ends, and that before the lease', (set, times) => {
    const env = Object.entries(set).map(([name, value]) => [`COTAL_MANAGER_LEASE_${name}_MS`, value]);
    const { leaseTtlMs, leaseFenceMs, leaseRenewMs } = readManagerNumbers(Object.fromEntries(env));
    expect([leaseTtlMs, leaseFenceMs, leaseRenewMs]).toEqual(times);
  });
});
