import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const RELEASES = [
  '2cb570c',
  '07c95f0',
  '7a1dfcc',
  '8ba61e5',
  'fe5b94b',
  'b9fb544',
  '6dd6145',
  '6f1a35e',
  'edc5776',
  '0ad03b1',
  '6d980b7',
  'a377027',
  '92c0438',
  '1e68fec',
  '7303694',
  '9b8f58a',
  '17c3602',
  'f93d59a',
  '5f06649',
  '5aa8d62',
  '071d846',
  '057445d',
  '3d30855',
  'fc99b02',
] as const;

export const samplePath = (name: string): string => join(import.meta.dirname, name);

/** The public names of the last release, less the breaks that the changelog names. */
export const SURFACE = JSON.parse(readFileSync(samplePath('surface.json'), 'utf8'));

export function unpack(name: string, folder: string): void {
  execFileSync('tar', ['xzf', samplePath(name), '--no-same-owner'], { cwd: folder });
}
