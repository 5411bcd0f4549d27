import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

const PROGRAM = `
import { type ErrorCode, type ErrorFacts, Plane3Error } from '${resolve(import.meta.dirname, '../../src/domain/errors/catalogue.ts')}';

export function factsOf(error: unknown) {
  if (!(error instanceof Plane3Error)) return;
  if (error.is('ask.unanswered')) {
    error.facts.outcome satisfies 'parked' | 'no-reply' | 'gone';
    error.facts.exitCode satisfies number | undefined;
    // @ts-expect-error
    error.facts.seconds;
  }
  if (error.is('ask.timeout')) [error.facts.id, error.facts.seconds] satisfies [string, number];
}

type Values = { [C in ErrorCode]: ErrorFacts<C>[keyof ErrorFacts<C>] }[ErrorCode];
export const typed = (fact: Values): string | number | undefined => fact;
`;

it('the facts of every error have types, and is() narrows to them', () => {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-facts-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'program.mts'), PROGRAM);
  const options = '--noEmit --strict --module nodenext --allowImportingTsExtensions --skipLibCheck'.split(' ');
  const { status, stdout } = spawnSync('tsc', [...options, 'program.mts'], { cwd: folder, encoding: 'utf8' });
  expect([status, stdout]).toEqual([0, '']);
});
