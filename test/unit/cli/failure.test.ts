import { execSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { printFailure } from '../../../src/cli/shared/failure.ts';
import { Daemon } from '../../../src/client/daemon.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';

it('a command’s error shows a user’s text without its escape sequences, and unchanged in JSON', () => {
  const id = 'a\x1b[2Jb\x1b]0;title\x07c';
  const [remarks, answers] = [[], []];
  const out = { json: true, remark: (line) => remarks.push(line), answer: (record) => answers.push(record) };
  printFailure(new Plane3Error('ask.timeout', { id, channel: 'team', seconds: 1, doubt: '' }), out, 'cotal ask');
  expect(remarks).toEqual(['✗ no reply to abc came on team within 1 s', expect.stringMatching(/--id 'abc'$/)]);
  expect(answers[0].error.message).toContain(id);
});

it.each(['step 2', "bob's $share"])('a shell reads the id that a timeout advises as one word: %s', (id) => {
  const remarks = [];
  const out = { remark: (line) => remarks.push(line) };
  printFailure(new Plane3Error('ask.timeout', { id, channel: 'team', seconds: 1, doubt: '' }), out, 'cotal ask');
  const [, advised] = remarks[1].split('--id ');
  expect(execSync(`printf '[%s]' ${advised}`, { encoding: 'utf8' })).toBe(`[${id}]`);
});

it.each(['ops.>', '*'])('a shell reads the pattern that a refused read advises as one word: %s', (pattern) => {
  const remarks = [];
  const out = { remark: (line) => remarks.push(line) };
  const cause = new Plane3Error('rail.not-readable', { principal: 'local.bob', channel: pattern });
  printFailure(
    new Plane3Error('rail.refused', { op: 'readHistory', reason: cause.message, code: cause.code }, { cause }),
    out,
    'cotal history',
  );
  const [, advised] = /--add-read ([^"]+)"/.exec(remarks[1]);
  expect(execSync(`printf '[%s]' ${advised}`, { encoding: 'utf8' })).toBe(`[${pattern}]`);
});

it('the advice for a refused read comes from the facts of the refusal, whatever its words', async () => {
  const remarks = [];
  const facts = { principal: 'local.bob', channel: 'ops' };
  const refusal = async () => ({ kind: 'refused', code: 'rail.not-readable', message: 'no', facts });
  const error = await new Daemon({ mustBeOpen: () => {} }).dataFrom('readHistory', refusal).catch((thrown) => thrown);
  printFailure(error, { remark: (line) => remarks.push(line) }, 'cotal history');
  expect(remarks[1]).toContain('cotal agent grant local.bob --add-read ops');
});
