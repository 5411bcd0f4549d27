import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { mustBeRunnable } from '../../../src/services/local/processes/runnable.ts';

const folder = mkdtempSync(join(tmpdir(), 'plane3-runnable-'));
afterAll(() => rmSync(folder, { recursive: true }));

function programWith(text: string): string {
  const path = join(folder, 'program');
  writeFileSync(path, text, { mode: 0o755 });
  return path;
}

it.each([
  ['#!/bin/sh\r\ncat\r\n', /"\/bin\/sh\\r" is no executable file: .*CRLF/],
  ['#!/bin/sh -e\r\ncat\r\n', /"\/bin\/sh" cannot read it: .*CRLF/],
  ['#!/usr/bin/env sh\r\ncat\r\n', /"sh\\r" is not on PATH: .*CRLF/],
  ['#! /no/such/python3\n', /"\/no\/such\/python3" is no executable file$/],
  ['#!/usr/bin/env no-such-program\n', /"no-such-program" is not on PATH$/],
  ['#!/usr/bin/env -S no-such-program --flag\n', /"no-such-program" is not on PATH$/],
  ['\uFEFF#!/usr/bin/env node\n', /byte order mark hides its interpreter "node"/],
  ['#!/usr/bin/env node --no-warnings\n', /one argument; begin it with "#!\/usr\/bin\/env -S node --no-warnings"/],
  ['#!/usr/bin/env A=1 sh\n', /one argument/],
  ['#!/usr/bin/env -i sh\n', /one argument/],
  ['#!/bin/sh -e -u\n', /"#!\/usr\/bin\/env -S \/bin\/sh -e -u"/],
  [`#!${process.execPath} --no-warnings --no-deprecation\n`, /one argument/],
  ['#!/usr/bin/env\n', /gives env no program/],
  ['#!/usr/bin/env /no/such\n', /"\/no\/such" is no executable file/],
  ['#!/usr/bin/env -S A=1 no-such-program\n', /is not on PATH/],
  [`#!${'/'.repeat(260)}bin/cat\n`, /only 255 bytes/],
  [`#!${'/'.repeat(246)}bin/echo word\n`, /only 255 bytes/],
  [`#!/usr/bin/env -S A=${'a'.repeat(260)} sh\n`, /gives env no program/],
  ['\n#!/usr/bin/env node\n', /white space before "#!" hides its interpreter "node"/],
  [`#!${folder}/program\n`, /scripts without end/],
  ['\x7fELF\0\0/no/such/ld-musl-x86_64.so.1\0', /loader \/no\/such\/ld-musl-x86_64\.so\.1/],
])('a program that begins with %j is refused with the reason', (text, reason) => {
  expect(() => mustBeRunnable(programWith(text))).toThrow(reason);
});

it.each([
  '#!/bin/sh\n',
  '#!/bin/sh',
  '#! /bin/sh -eu \n',
  '#!/usr/bin/env sh\n',
  '#!/usr/bin/env -S A=1 sh -e\n',
  '#!/usr/bin/env -S A="b c" sh\n',
  '#!/usr/bin/env -iS /bin/sh -e\n',
  '#!/bin/sh\0 rest\n',
  `#!/bin/echo ${'word '.repeat(60)}\n`,
  `#!/bin/sh -e${' '.repeat(260)}-u\n`,
  `#!${'/'.repeat(245)}bin/echo word\n`,
  '\n#!/bin/sh\n',
  'cat\n',
  '#!\n',
  '',
])('a script that begins with %j is accepted', (text) => {
  expect(() => mustBeRunnable(programWith(text))).not.toThrow();
});

it('Python takes the rest of the line for the value of -W or -X, and runs', () => {
  const python = join(folder, 'python3');
  writeFileSync(python, '', { mode: 0o755 });
  expect(() => mustBeRunnable(programWith(`#!${python} -Wignore -u\n`))).not.toThrow();
  expect(() => mustBeRunnable(programWith(`#!${python} -u -Wignore\n`))).toThrow('one argument');
});

it('a binary of this system is accepted', () => {
  expect(() => mustBeRunnable(process.execPath)).not.toThrow();
});
