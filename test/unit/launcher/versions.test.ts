import { describe, expect, it } from 'vitest';
import { isAtLeast, readServerVersion } from '../../../src/domain/launcher/versions.ts';

describe('versions', () => {
  it.each([
    ['2.12.0', 'meets', '2.12.0', true],
    ['2.9.25', 'does not meet', '2.12.0', false],
    ['2.100.0', 'meets', '2.12.0', true],
    ['3.0.0', 'meets', '2.12.0', true],
    ['1.99.99', 'does not meet', '2.12.0', false],
    ['2.15.1-beta.1', 'meets', '2.15.0', true],
    ['x.y.z', 'does not meet', '2.12.0', false],
  ])('the broker version %s %s the minimum version %s', (version, _, need, expected) => {
    expect(isAtLeast(version, need)).toBe(expected);
  });

  it.each([
    ['nats-server: v2.14.0\n', 'the version 2.14.0', '2.14.0'],
    ['nats-server: v2.15.1-beta.2', 'the version 2.15.1-beta.2', '2.15.1-beta.2'],
    ['nats-server version 2.9', 'no version', undefined],
    ['hello', 'no version', undefined],
    ['', 'no version', undefined],
  ])('parsing the "nats-server --version" output %j finds %s', (output, _, expected) => {
    expect(readServerVersion(output)).toBe(expected);
  });
});
