import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { API } from 'typescript/sync';
import { expect, it, onTestFinished } from 'vitest';
import { withDefaults } from '../../src/client/working/rules.ts';
import { errorCatalogue } from '../../src/domain/errors/catalogue.ts';
import { deliveryOps } from '../../src/domain/wire/rail.ts';
import { anchorsOf } from '../support/anchors.ts';

const LIBRARIES = ['plane3', 'plane3/client', 'plane3/manager', 'plane3/testing'];
const CODE_BLOCK = /^```ts\n(.*?)^```$/gms;

const pageOf = (library: string) => readFileSync(`docs/reference/${library.replace('/', '-')}.md`, 'utf8');
/** The text below each heading of the four pages. The first test proves that it is that of the doc comments. */
const entries = new Map(
  LIBRARIES.flatMap((library) => pageOf(library).split(/^(?=#+ )/m))
    .filter((section) => section.startsWith('###'))
    .map((section) => section.match(/^#+ (.*?)\n(.*)/s).slice(1) as [string, string]),
);
/** A summary is the first paragraph beside the signature, unless that is a list of fields or a label such as "Throws". */
const hasSummary = (heading: string) => /^\s*(?!- |\*\*)\S/.test(entries.get(heading)?.replace(CODE_BLOCK, '') ?? '');
/** The fields of a type, which are a list if any has a summary, and otherwise code. */
const fieldsOf = (heading: string) =>
  [...entries.get(heading).matchAll(/^(?:- `| {2})(\w+)\??: .*?(`\\)?$/gm)].map(([, name, isContinued]) => ({
    name,
    hasSummary: isContinued !== undefined,
  }));
const examples = [...entries].flatMap(([heading, text]) =>
  [...text.matchAll(/^\*\*Example\*\*\n\n```ts\n(.*?)^```$/gms)].map(([, code]) => ({ heading, code })),
);

it('the reference of the libraries is up to date (npm run generate -- libraries)', () => {
  // At Go's default, tsc spends much of its time collecting garbage.
  const env = { ...process.env, GOGC: '400' };
  const ran = spawnSync(process.execPath, ['scripts/libraries.ts', '--check'], { encoding: 'utf8', env });
  expect(ran, ran.stderr).toMatchObject({ status: 0, stdout: '' });
});

it.each(LIBRARIES)('every value that %s exports has a heading and a summary', async (library) => {
  const names = Object.keys(await import(library));
  expect(names.filter((name) => !hasSummary(name))).toEqual([]);
});

it.each(LIBRARIES)('the reference of %s has no internal member, and no two headings with one anchor', (library) => {
  const page = pageOf(library);
  expect(page).not.toContain('@internal');
  expect(page).not.toMatch(/\bz\.\w|DataOf</);
  expect(anchorsOf(page).filter((anchor, at, all) => all.indexOf(anchor) !== at)).toEqual([]);
});

it('every method has a summary', () => {
  const methods = [...entries.keys()].filter((heading) => /[.[]/.test(heading));
  expect(methods).toEqual(expect.arrayContaining(['agent.post', 'post.confirm', 'manager.addAgent', 'mesh.stop']));
  expect(methods.filter((heading) => !hasSummary(heading))).toEqual([]);
});

// `MeshOptions` and `BindDaemonOptions` are picked from these.
it.each([
  ...['AgentOptions', 'ManagerOptions', 'HostOptions', 'DaemonOptions', 'WorkstationOptions'],
  ...['PostRequest', 'DirectRequest', 'AskOptions', 'ReadOptions', 'TakeOptions', 'WorkOptions', 'GivenRules'],
])('every field of %s has a summary', (name) => {
  expect(fieldsOf(name)).not.toEqual([]);
  expect(fieldsOf(name).filter((field) => !field.hasSummary)).toEqual([]);
});

it('every error code that a call is said to throw exists', () => {
  const throws = [...entries.values()].flatMap((text) => text.match(/^\*\*Throws:\*\*.*(\n\n(- .*\n)+)?/gm) ?? []);
  const codes = throws.flatMap((text) => text.match(/(?<=`)(?!facts\.|ports\.)[a-z]+(\.[a-z-]+)+(?=`)/g) ?? []);
  expect(codes).toContain('post.denied');
  expect(codes.filter((code) => !Object.hasOwn(errorCatalogue, code))).toEqual([]);
});

it('the main calls have examples', () => {
  const ofAgent = ['post', 'ask', 'read', 'take', 'work'].map((name) => `agent.${name}`);
  expect(examples.map(({ heading }) => heading)).toEqual(
    expect.arrayContaining(['connectAgent', ...ofAgent, 'createDaemon', 'bindDaemon', 'openManager', 'startMesh']),
  );
});

it('every example compiles in a project that has installed plane3, and a wrong one does not', () => {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-examples-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(resolve('.'), join(folder, 'node_modules/plane3'));
  for (const name of ['@types', 'xstate'])
    symlinkSync(resolve('node_modules', name), join(folder, 'node_modules', name));
  const wrong = {
    heading: 'wrong',
    code: "import { startMesh } from 'plane3/testing';\nawait startMesh({ space: 1 });",
  };
  const programs = [...examples, wrong].map((example, at) => ({ ...example, file: join(folder, `${at}.mts`) }));
  for (const { file, code } of programs) writeFileSync(file, code);
  const config = join(folder, 'tsconfig.json');
  writeFileSync(config, JSON.stringify({ extends: resolve('tsconfig.json'), include: ['*.mts'] }));

  // The compiler is asked about the examples alone. The command `tsc` would check all of `src` with them.
  const compiler = new API({ cwd: folder });
  onTestFinished(() => compiler.close());
  const [{ program }] = compiler.createSnapshot({ openProjects: [config] }).getProjects();
  const errors = programs.flatMap(({ heading, file }) =>
    [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)].map(
      ({ text }) => `${heading}: ${text}`,
    ),
  );
  expect(errors).toEqual(["wrong: Type 'number' is not assignable to type 'string'."]);
});

it.each([
  ['GivenRules', withDefaults({})],
  ['PendingCount', deliveryOps.pendingCount.data.shape],
  ['ParkedPost', deliveryOps.listParked.data.shape.items.element.shape],
])('the reference spells out every field of the computed type %s', (name, fields) => {
  const names = fieldsOf(name).map((field) => field.name);
  expect(names.sort()).toEqual(Object.keys(fields).sort());
});
