/** Compares the advice for each check with advice.golden.txt. After an intended change, run this file with `--update`. */
import { expect, it } from 'vitest';
import { adviceFor } from '../../../src/launcher/doctor/advice.ts';
import { workspaceAdvice } from '../../../src/launcher/doctor/advice-table.ts';
import { CHECKS } from '../../../src/launcher/doctor/checks.ts';
import { fact } from '../../../src/launcher/doctor/fact.ts';
import { commandsOf } from '../../../src/launcher/doctor/mesh-commands.ts';

const SITUATIONS = {
  background: { way: { kind: 'background' } },
  '--fix': { way: { kind: 'background' }, isRepaired: true },
  foreground: { way: { kind: 'foreground', pid: 71 } },
  container: { way: { kind: 'container', pid: 71 } },
  embedded: { way: { kind: 'embedded' } },
  standby: { way: { kind: 'standby' } },
};
const DETAILS = { 'store.space': { value: { by: 'max-store' }, wantedBytes: 48 * 2 ** 20 } };

/** The advice in the background, then that of each situation in which it is another one. */
function paragraphOf(name) {
  const facts = [{ ...fact(name, false, null, ''), ...DETAILS[name] }];
  const lines = Object.entries(SITUATIONS).flatMap(([situation, options]) => {
    return adviceFor(facts, { root: '/mesh', space: 'main', ...options }).map((line) => [situation, line]);
  });
  const distinct = lines.filter(([, line], n) => n === 0 || line !== lines[0][1]);
  return `${name}\n${distinct.map(([situation, line]) => `  ${situation}: ${line}\n`).join('')}`;
}

const canFail = Object.keys(CHECKS).filter((name) => !CHECKS[name].startsWith('Never fails.'));

it('the advice for each failed check, in each way that a mesh runs, is the recorded one', async () => {
  await expect(canFail.map(paragraphOf).join('')).toMatchFileSnapshot('advice.golden.txt');
});

it('exactly those checks have advice that can fail', () => {
  const options = { root: '/mesh', space: 'main', way: { kind: 'background' } };
  const table = workspaceAdvice([], options, commandsOf(options.way));
  expect(Object.keys(CHECKS).filter((name) => table[name] !== null)).toEqual(canFail);
});
