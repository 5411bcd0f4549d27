import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { arbitrate } from '../../../src/domain/provider/arbitration.ts';
import { judgeCapabilities } from '../../../src/domain/provider/capabilities.ts';
import { settled } from '../../../src/domain/provider/cursors.ts';
import { limitVariables, parseLimits } from '../../../src/domain/provider/limits.ts';
import { isProjectionDue, isStale } from '../../../src/domain/provider/liveness.ts';
import { declarationFault, keepsReadiness, modeOf, providerOf } from '../../../src/domain/provider/readiness.ts';
import { conflictFrame } from '../../../src/domain/provider/server-frames.ts';

const limits = parseLimits({});

describe('two connections to the provider plane claim the same provider name', () => {
  const contest = (age: number, instance = 'i2') =>
    arbitrate({
      incumbent: { connection: 'c1', instance: 'i1', lastSeen: 100_000 - age },
      challenger: { connection: 'c2', instance },
      now: 100_000,
      limits,
    });

  it('a second process is refused until the connected one has been silent for 35 s', () => {
    expect(contest(34_999)).toEqual({ outcome: 'conflict', retryAfterMs: 250 });
    expect(contest(35_000)).toEqual({ outcome: 'accepted', supersedes: 'c1' });
  });

  it('a process that reconnects replaces its own earlier connection at once', () => {
    expect(contest(0, 'i1')).toEqual({ outcome: 'accepted', supersedes: 'c1' });
  });

  it('the refused one is told to retry in 250 to 35,000 ms, even after a clock jump', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: -1e12, max: 34_999 }), (age) => {
        const verdict = contest(age);
        return verdict.outcome === 'conflict' && verdict.retryAfterMs >= 250 && verdict.retryAfterMs <= 35_000;
      }),
    );
  });

  it('the refusal has retry_after_ms in its message text by default, and as a field when that is enabled', () => {
    expect(Object.keys(conflictFrame('x', 300, false)).sort()).toEqual(['code', 'id', 'message', 'ok', 'type', 'v']);
    expect(conflictFrame('x', 300, false).message).toMatch(/ \(retry_after_ms=300\)$/);
    expect(conflictFrame('x', 300, true)).toMatchObject({ retry_after_ms: 300 });
  });
});

describe('limits', () => {
  it('the provider plane refuses a HOSTED_ATTACH_MS that is not below HOSTED_REAP_MS', () => {
    expect(() => parseLimits({ HOSTED_ATTACH_MS: '45000' })).toThrow('must be less than HOSTED_REAP_MS (45000)');
  });

  it.each(['0', '-1', '1.5', 'x', '1e12'])(
    'the provider plane refuses %j for every limit, and names the variable',
    (input) => {
      for (const variable of limitVariables)
        expect(() => parseLimits({ [variable]: input })).toThrow(
          `${variable} must be a whole number from 1 to 2147483647, not "${input}"`,
        );
    },
  );
});

describe('a connection', () => {
  it('the provider plane counts a connection as stale after HOSTED_ATTACH_MS of silence, and not before', () => {
    expect(isStale(1_000, 1_000 + limits.attachMs - 1, limits)).toBe(false);
    expect(isStale(1_000, 1_000 + limits.attachMs, limits)).toBe(true);
    // The clock went back.
    expect(isStale(1_000 + limits.attachMs, 1_000, limits)).toBe(true);
  });
});

describe('registering with the provider plane', () => {
  const provider = { name: 'broker', instance_id: 'i1' };
  const cursor = { name: 'relay:delivery-cursor-v1' };

  it('a client that names no provider is registered as "default", with its connection id as its instance id', () => {
    expect(providerOf({}, 'c9')).toEqual({ name: 'default', instance: 'c9' });
    expect(modeOf({ capabilities: [cursor] })).toBe('immediate');
  });

  it('only a provider that offers the "delivery-cursor" capability gets the delivery mode "agent_scoped" instead of "immediate"', () => {
    expect(modeOf({ provider, capabilities: [cursor] })).toBe('agent_scoped');
    expect(modeOf({ provider, capabilities: [] })).toBe('immediate');
  });

  it('a provider’s agents stop being ready for deliveries when it registers again with another name, instance id or mode', () => {
    const as = (name: string, instance: string, mode: 'immediate' | 'agent_scoped' | 'unknown' = 'agent_scoped') => ({
      provider: { name, instance },
      mode,
    });
    expect(keepsReadiness(as('b', 'i'), as('b', 'i'))).toBe(true);
    expect(keepsReadiness(as('b', 'i'), as('b', 'j'))).toBe(false);
    expect(keepsReadiness(as('b', 'i'), as('c', 'i'))).toBe(false);
    expect(keepsReadiness(as('b', 'i', 'unknown'), as('b', 'i'))).toBe(false);
    expect(keepsReadiness(undefined, as('b', 'i'))).toBe(false);
  });

  it('a provider that claims an unknown, misnamed or another provider’s agent gets the matching error code', () => {
    const agent = { id: 'a', name: 'Ann', node: 'n', provider: 'broker', released: false, bound: true };
    const fault = (changed: object | undefined) =>
      declarationFault({ agent_id: 'a', name: 'Ann' }, changed === undefined ? undefined : { ...agent, ...changed }, {
        node: 'n',
        provider: 'broker',
      });
    expect(fault({})).toBeUndefined();
    expect(fault(undefined)).toBe('agent_not_found');
    expect(fault({ released: true })).toBe('agent_not_found');
    expect(fault({ name: 'Bob' })).toBe('agent_identity_mismatch');
    expect(fault({ node: 'm' })).toBe('agent_location_conflict');
    expect(fault({ node: null })).toBe('agent_location_conflict');
    expect(fault({ provider: 'default' })).toBe('agent_provider_conflict');
    expect(fault({ bound: false })).toBe('agent_location_conflict');
  });
});

describe('cursors', () => {
  it('an agent’s delivery position in the provider plane advances up to its first unfinished delivery, and no further', () => {
    expect(settled({ cursor: 3, lowestActive: 4, highWater: 9 })).toEqual({ cursor: 3, skipped: 0 });
    expect(settled({ cursor: 3, lowestActive: 7, highWater: 9 })).toEqual({ cursor: 6, skipped: 3 });
    expect(settled({ cursor: 3, lowestActive: undefined, highWater: 9 })).toEqual({ cursor: 9, skipped: 6 });
  });

  it('an agent’s delivery position in the provider plane never moves back', async () => {
    await fc.assert(
      fc.property(
        fc.nat(100),
        fc.option(fc.nat(100), { nil: undefined }),
        fc.nat(100),
        (cursor, lowestActive, high) => {
          const next = settled({ cursor, lowestActive, highWater: high });
          return next.cursor >= cursor && next.skipped === next.cursor - cursor;
        },
      ),
    );
  });
});

describe('liveness', () => {
  it('the provider plane skips the database write for a heartbeat with unchanged load within 20 s of the last write', () => {
    const last = { at: 10_000, load: 1, handlers: 2, active: 3 };
    expect(isProjectionDue(last, { ...last, at: 29_999, active: 4 }, limits)).toBe(false);
    expect(isProjectionDue(last, { ...last, at: 30_000 }, limits)).toBe(true);
    expect(isProjectionDue(last, { ...last, at: 10_001, load: null }, limits)).toBe(true);
    expect(isProjectionDue(last, { ...last, at: 10_001, handlers: 0 }, limits)).toBe(true);
    expect(isProjectionDue(last, last, limits)).toBe(false);
    expect(isProjectionDue(last, { ...last, at: 9_000 }, limits)).toBe(true);
    expect(isProjectionDue(null, last, limits)).toBe(true);
  });
});

describe('capabilities', () => {
  it('the provider plane refuses a client’s capability that is unknown or whose action name is already taken', () => {
    const advertised = ['relay:delivery-cursor-v1', 'relay:made-up', 'spawn:claude', 'release', 'spawn:claude', 'own'];
    const { accepted, actions } = judgeCapabilities(
      advertised.map((name) => ({ name })),
      { taken: new Set(['own']), named: true },
    );
    expect(accepted.map((each) => [each.name, each.accepted, each.reason])).toEqual([
      ['relay:delivery-cursor-v1', true, undefined],
      ['relay:made-up', false, 'unknown_capability'],
      ['spawn:claude', true, undefined],
      ['release', true, undefined],
      ['spawn:claude', false, 'action_name_conflict'],
      ['own', false, 'action_name_conflict'],
    ]);
    expect(actions.map((each) => each.name)).toEqual(['spawn:claude', 'release']);
  });
});
