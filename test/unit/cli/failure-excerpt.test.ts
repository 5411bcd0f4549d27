/** The lines that `cotal parked` shows of what real programs print when they fail. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { excerptOf } from '../../../src/cli/posts/failure-excerpt.ts';
import { STDERR_CHARS } from '../../../src/domain/wire/parked.ts';

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'excerpt-')));
afterAll(() => rmSync(folder, { recursive: true }));
mkdirSync(join(folder, 'node_modules'));
writeFileSync(join(folder, 'node_modules', 'deep.js'), 'exports.go = (n) => (n ? exports.go(n - 1) : null.x);');

/** Runs the script, and returns the end of its error output, as a worker stores it. */
function storedOf(name, source) {
  if (source !== undefined) writeFileSync(join(folder, name), source);
  const { stderr } = spawnSync(process.execPath, [name], { cwd: folder, encoding: 'utf8' });
  return stderr.slice(-STDERR_CHARS).trim();
}

/** A frame is reduced to its file. */
const shortened = (line) => line.replace(/^ +at .*\/(\w+\.\w+):\d+:\d+\)?$/, 'at $1').replaceAll(`${folder}/`, '');
const NULL = "TypeError: Cannot read properties of null (reading 'x')";

it.each([
  ['esm.mjs', 'const f = () => null.x;\nf();', [NULL, 'at esm.mjs', 'at esm.mjs']],
  ['common.cjs', 'null.x', [NULL, 'at common.cjs']],
  ['missing.js', undefined, ["Error: Cannot find module 'missing.js'", /MODULE_NOT_FOUND/, /requireStack/]],
  ['syntax.cjs', '\nconst x = ;', ['syntax.cjs:2', "SyntaxError: Unexpected token ';'"]],
  ['brace.cjs', 'if (true) {\n', ['brace.cjs:2', 'SyntaxError: Unexpected end of input']],
  ['rejected.mjs', 'Promise.reject(new Error("no"))', ['Error: no', 'at rejected.mjs']],
  ['lines.cjs', 'throw new Error("a\\n\\nError: b\\nc")', ['Error: a', 'Error: b', 'c', 'at lines.cjs']],
  ['long.cjs', 'throw new Error([..."abcdefghijklm"].join("\\n"))', ['Error: a', ...'bcde…ijklm', 'at long.cjs']],
  ['class.cjs', 'class Declined extends Error {}\nthrow new Declined("no")', [/^Declined.*: no$/, 'at class.cjs']],
  ['package.cjs', 'require("deep").go(5)', [NULL, 'at package.cjs']],
  ['only-package.cjs', 'require("deep").go(20)', [NULL, ...Array(3).fill('at deep.js')]],
  [
    'time.cjs',
    'throw new Error("no", { cause: new Error("bad\\nat 12:30:05 the disk was full\\nat 12:30:06") })',
    ['Error: no', 'at time.cjs', /bad$/, /disk was full$/, /12:30:06$/, 'at time.cjs'],
  ],
  [
    'nested.cjs',
    'throw new Error("no", { cause: new Error("bad\\nat least one") })',
    ['Error: no', 'at nested.cjs', /bad$/, /at least one$/, 'at nested.cjs'],
  ],
  ['recursion.cjs', 'const f = () => f();\nf();', [/^RangeError/, ...Array(3).fill('at recursion.cjs')]],
  [
    'status.cjs',
    'throw Object.assign(new Error("no"), { status: 402 })',
    ['Error: no', 'at status.cjs', '  status: 402'],
  ],
  [
    'event.cjs',
    'const e = new Error("no");\nnew (require("events"))().emit("error", e)',
    ['Error: no', 'at event.cjs', 'at event.cjs'],
  ],
  [
    'any.mjs',
    'await Promise.any([Promise.reject(new Error("down"))])',
    [/AggregateError/, /errors/, '    Error: down'],
  ],
  [
    'named.cjs',
    'class Declined extends Error { name = "Declined" }\nconsole.error(new Declined("no"))',
    ['Declined: no', 'at named.cjs'],
  ],
  [
    'cause.cjs',
    'try { null.x } catch (cause) { throw new Error("outer", { cause }) }',
    ['Error: outer', 'at cause.cjs', `  [cause]: ${NULL}`, 'at cause.cjs'],
  ],
  [
    'rethrown.mjs',
    `async function price() { await 0; null.x }
async function total() { await price().catch((cause) => { throw new Error("no total", { cause }) }) }
await total().catch((cause) => { throw new Error("order 17 failed", { cause }) })`,
    ['Error: order 17 failed', 'at rethrown.mjs', 'at rethrown.mjs', /no total$/, /TypeError/, 'at rethrown.mjs'],
  ],
  [
    'several.mjs',
    'await Promise.any([Promise.reject(new Error("down"))]).catch((cause) => { throw new Error("outer", { cause }) })',
    ['Error: outer', 'at several.mjs', 'at several.mjs', /AggregateError/, /errors/, /Error: down/],
  ],
  [
    'comma.cjs',
    'throw new Error("outer", { cause: new Error("bad row: 17,alice,") })',
    ['Error: outer', 'at comma.cjs', /alice,$/, 'at comma.cjs'],
  ],
  [
    'assigned_comma.cjs',
    'throw Object.assign(new Error("outer"), { cause: new Error("bad row: 17,alice,") })',
    ['Error: outer', 'at assigned_comma.cjs', /alice,$/, 'at assigned_comma.cjs'],
  ],
  [
    'inner.mjs',
    `const cause = await (await import("node:fs/promises")).rmdir("none").catch((error) => error);
cause.stack = cause.stack.split("\\n").slice(0, 2).join("\\n");
throw new Error("outer", { cause: new Error("load failed", { cause }) })`,
    ['Error: outer', 'at inner.mjs', /load failed$/, /ENOENT/, /errno/, /code/, /syscall/, /path/],
  ],
  [
    'unset.cjs',
    'throw new Error("outer", { cause: new Error("db down", { cause: undefined }) })',
    ['Error: outer', 'at unset.cjs', /db down$/, /undefined$/, 'at unset.cjs'],
  ],
  [
    'assigned.cjs',
    'try { require("deep").go(2) } catch (cause) { throw Object.assign(new Error("outer"), { cause }) }',
    ['Error: outer', 'at assigned.cjs', `  cause: ${NULL}`, 'at assigned.cjs'],
  ],
  [
    'caught.cjs',
    'console.error("Retry: error: timeout");\ntry { null.x } catch (error) { console.error("failed:", error) }',
    [`failed: ${NULL}`, 'at caught.cjs'],
  ],
  [
    'logged.cjs',
    'console.error(new Error("a\\nb\\nstatus: Server Error"))',
    ['Error: a', 'b', 'status: Server Error', 'at logged.cjs'],
  ],
  [
    'script.cjs',
    'throw Object.assign(new Error("no"), { why: ["я".repeat(80)] })',
    ['Error: no', 'at script.cjs', '  why: [', /я/],
  ],
  ['second.cjs', 'console.error(new Error("harmless"));\nnull.x', [NULL, 'at second.cjs']],
])('%s is shown with its message and its own frames', (name, source, expected) => {
  const matchers = expected.map((line) => (line instanceof RegExp ? expect.stringMatching(line) : line));
  expect(excerptOf(storedOf(name, source)).map(shortened)).toEqual(matchers);
});

it('the frame of a cause is that of the bug, and not of a rethrow', () => {
  const source = `async function price() { await 0; null.x }
try { await price() } catch (cause) { throw new Error('order 17 failed', { cause }) }`;
  expect(excerptOf(storedOf('order.mjs', source)).at(-1)).toMatch(/at price \(.*order\.mjs:1:\d+\)$/);
});

it.each([
  ['went-on.cjs', 'console.error(new Error("harmless"));\nconsole.error("the real reason")'],
  ['same-line.cjs', 'console.error(new Error("failed"), "expired at 12:30:05")'],
  ['emitted.cjs', 'console.error(new Error("harmless"));\nconsole.error("Emitted 0 rows: disk full")'],
  ['indented.cjs', 'console.error(new Error("harmless"));\nconsole.error("  the real reason")'],
  ['cut.cjs', 'throw new Error("a long message\\n".repeat(200))'],
  ['object.cjs', 'console.error(new Error("harmless"));\nconsole.error("  the reason:", { text: "x".repeat(80) })'],
  ['at-least.cjs', 'console.error(new Error("harmless"));\nconsole.error("    at least one price is missing")'],
  ['nameless.cjs', 'console.error(new Error("harmless"));\nconsole.error(new Error().stack.replace("Error", "here"))'],
  ['text.cjs', 'throw "no error"'],
])('%s keeps its last five lines', (name, source) => {
  const stored = storedOf(name, source);
  expect(excerptOf(stored)).toEqual(stored.split('\n').slice(-5));
});

it.each([
  ['Python', `Traceback (most recent call last):\n${'  File "a.py", line 1, in f\n    f()\n'.repeat(3)}KeyError: 'x'`],
  ['Java', `java.io.IOException: no${'\n    at com.example.Main.run(Main.java:12)'.repeat(6)}`],
  ['a log above a short stack', `${'page\n'.repeat(6)}FATAL: locked\nError: failed\n    at f (/app/a.js:1:1)`],
  ['a short output', 'order 17\nError: no\n    at f (/app/a.js:1:1)'],
])('%s keeps its last five lines', (_, stored) => {
  expect(excerptOf(stored)).toEqual(stored.split('\n').slice(-5));
});
