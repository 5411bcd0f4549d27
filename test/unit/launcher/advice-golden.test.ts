/** Compares the advice for each check with advice.golden.txt. After an intended change, run this file with `--update`. */
import { expect, it } from 'vitest';
import { adviceFor } from '../../../src/launcher/doctor/advice.ts';
import { workspaceAdvice } from '../../../src/launcher/doctor/advice-table.ts';
import { CHECKS } from '../../../src/launcher/doctor/checks.ts';
import { fact } from '../../../src/launcher/doctor/fact.ts';
import { commandsOf } from '../../../src/launcher/doctor/mesh-commands.ts';

const broker = fact('broker.process', true, { pid: 70 }, '');
const up = fact('up.process', true, { pid: 71 }, '');
const embedded = fact('delivery.process', true, { pid: 72, embedded: true }, '');
const SITUATIONS = {
  background: [{ way: { kind: 'background' } }],
  '--fix': [{ way: { kind: 'background' }, isRepaired: true }],
  foreground: [{ way: { kind: 'foreground', pid: 71 } }, up],
  container: [{ way: { kind: 'container', pid: 71 } }, up],
  embedded: [{ way: { kind: 'embedded' } }, embedded],
  standby: [{ way: { kind: 'standby' } }],
};
const VALUES = { 'store.space': { by: 'max-store' } };

/** The advice in the background, then that of each situation in which it is another one. */
function paragraphOf(name) {
  const failed = fact(name, false, VALUES[name] ?? null, '');
  const lines = Object.entries(SITUATIONS).flatMap(([situation, [options, ...passed]]) => {
    const facts = [failed, ...[broker, ...passed].filter((each) => each.name !== name)];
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
