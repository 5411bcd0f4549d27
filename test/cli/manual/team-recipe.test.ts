/** Runs the manual's recipe of a planner as it is printed, with the AI SDK's mock model and OpenTelemetry's real SDK. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { expireDeliveries } from '../../support/redelivery.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const PATIENT = 120_000;
const mesh = new RunningMesh();
const { root, home } = mesh.ws;
const recipe = readFileSync('docs/recipes.md', 'utf8')
  .split(/^## /m)
  .find((section) => section.startsWith('A planner and its specialists'));
const block = (kind: string): string => new RegExp(`^\`\`\`${kind}\n(.*?)^\`\`\``, 'ms').exec(recipe)[1];
const [adding, exporting, guide, flights, weather, request] = block('sh').trim().split('\n');

/** The flights to Lisbon meet a rate limit until the file `open` exists. Those to Tokyo take until they are aborted. */
const SETUP = `
import { once } from 'node:events';
import { appendFileSync, existsSync } from 'node:fs';
import { APICallError } from 'ai';
import { MockLanguageModelV4 } from 'ai/test';

const record = (file, value) => appendFileSync(file, JSON.stringify(value) + '\\n');
const usage = { inputTokens: {}, outputTokens: {} };
const result = (unified, content) => ({ content, finishReason: { unified }, usage, warnings: [] });
const says = (text) => result('stop', [{ type: 'text', text }]);

export const model = new MockLanguageModelV4({
  async doGenerate({ prompt, tools, abortSignal }) {
    const asked = prompt[0].content[0].text;
    const city = asked.split(' ').at(-1);
    if (tools && prompt.length > 1) return says(prompt.at(-1).content.map(({ output }) => output.value).join('; '));
    const input = JSON.stringify({ text: city });
    if (tools) return result('tool-calls', tools.map(({ name }) => ({ type: 'tool-call', toolCallId: name, toolName: name, input })));
    if (city === 'Tokyo') {
      await once(abortSignal, 'abort');
      record('aborted', abortSignal.reason.code);
      throw abortSignal.reason;
    }
    if (existsSync('open')) return says(asked.includes('outbound') ? 'TP 1' : 'TP 2');
    throw new APICallError({ message: 'slow down', url: '', statusCode: 429, responseHeaders: { 'retry-after': '5' } });
  },
});

export const exporter = {
  export(spans, done) {
    for (const span of spans) {
      const { name, attributes, parentSpanContext } = span;
      record('spans', { ...span.spanContext(), name, attributes, parentId: parentSpanContext?.spanId, pid: process.pid });
    }
    done({ code: 0 });
  },
  async shutdown() {},
};
`;

const started = [];
function start(line: string) {
  const PATH = `${resolve('bin')}:${process.env.PATH}`;
  const env = { ...process.env, PATH, COTAL_HOME: home, NODE_OPTIONS: '--conditions=plane3-source' };
  const child = spawn('sh', ['-c', `exec ${line.replace(/ &$/, '')}`], { cwd: root, env });
  const running = { child, stdout: '', stderr: '', ended: once(child, 'close') };
  child.stdout.on('data', (text) => (running.stdout += text));
  child.stderr.on('data', (text) => (running.stderr += text));
  started.push(running);
  return running;
}
const said = () => started.map(({ stderr }) => stderr).join('\n');
const textIn = (name: string): string => readFileSync(join(root, name), 'utf8');

let planner: ReturnType<typeof start>;
beforeAll(async () => {
  mkdirSync(join(root, 'node_modules'));
  for (const name of ['ai', 'zod', '@opentelemetry'])
    symlinkSync(resolve('node_modules', name), join(root, 'node_modules', name));
  symlinkSync(resolve('.'), join(root, 'node_modules', 'plane3'));
  writeFileSync(join(root, 'team.mjs'), block('js'));
  writeFileSync(join(root, 'setup.mjs'), SETUP);
  writeFileSync(join(root, 'weather.sh'), '[ -e broken ] && exit 65; echo "$TRACEPARENT" >> commands; echo sunny');
  const { code, output } = await mesh.shell(`set -e; cotal agent add me --direct; ${adding}; ${exporting}`);
  expect(code, output).toBe(0);
  [planner] = [guide, flights, weather].map(start);
});
afterAll(async () => {
  for (const { child } of started) child.kill('SIGKILL');
  await Promise.all(started.map(({ ended }) => ended));
});

it('a request shows its progress and its wait, outlasts its planner, and is one trace', async () => {
  const me = start(request);
  await until(() => me.stderr.includes('searching the outbound flight\n'), said, PATIENT);
  const withoutFigures = (tree: string) => tree.replace(/child-[^,]+|since \S+|\d+ s\b/g, '…');
  const tree = async () => withoutFigures((await mesh.shell('cotal job lisbon')).output);
  await until(async () => (await tree()) === withoutFigures(block('text')), tree, PATIENT);

  await until(() => textIn('spans').includes('ask to.weather'), said, PATIENT);
  planner.child.kill('SIGKILL');
  await planner.ended;
  await using observer = await connectAgent({ creds: textIn('guide.creds') });
  await expireDeliveries({ root, url: mesh.url }, observer.member);
  planner = start(guide);
  writeFileSync(join(root, 'open'), '');
  expect([await me.ended, me.stdout], said()).toEqual([[0, null], 'TP 1 and TP 2; sunny\n']);

  const read = () => textIn('spans').trim().split('\n').map(JSON.parse);
  await until(() => read().some(({ name }) => name === 'reply to.me'), said, PATIENT);
  const spans = read();
  const named = (name: string) => spans.filter((span) => span.name === name);
  expect(new Set(spans.map(({ traceId }) => traceId)).size).toBe(1);
  const [asked, planned, searched] = ['ask to.guide', 'process to.guide', 'process to.flights'].map(named);
  expect(new Set([asked, planned, searched].map(([{ pid }]) => pid)).size).toBe(3);
  expect(planned).toMatchObject([{ pid: planner.child.pid, parentId: asked[0].spanId }]);
  expect(new Set(searched.map(({ attributes }) => attributes['messaging.message.id'])).size).toBe(1);
  expect(searched.map(({ attributes }) => attributes['plane3.outcome']).join()).toMatch(/^(deferred,)+succeeded$/);
  // The command has run once, for the planner that was killed. The next planner has found its reply.
  const [first, again] = named('ask to.weather');
  expect([textIn('commands'), again.pid]).toEqual([`00-${first.traceId}-${first.spanId}-01\n`, planner.child.pid]);
});

it('Ctrl-C cancels the request, and ends the model call of its specialist', async () => {
  const me = start(request.replace('lisbon', 'tokyo').replace('Lisbon', 'Tokyo'));
  await until(() => me.stderr.includes('searching the outbound flight\n'), said, PATIENT);
  expect(existsSync(join(root, 'aborted'))).toBe(false);
  me.child.kill('SIGINT');
  expect(await me.ended, said()).toEqual([0, null]);
  await until(() => textIn('aborted') === '"work.withdrawn"\n', said, PATIENT);
});

it('a parked specialist parks the request, and a retry answers it', async () => {
  const id = 'parked';
  const line = request.replace('lisbon', id);
  for (const file of ['open', 'broken']) writeFileSync(join(root, file), '');
  const first = start(line);
  expect([await first.ended, first.stdout], said()).toEqual([[1, null], '']);
  const tree = async () => (await mesh.shell(`cotal job ${id}`)).output;
  await until(async () => /^guide [^\n]*\): parked.*─ weather [^\n]*\): parked/s.test(await tree()), tree, PATIENT);
  rmSync(join(root, 'broken'));
  expect(await mesh.shell(`cotal job ${id} --retry`)).toMatchObject({ code: 0 });
  const second = start(line);
  expect([await second.ended, second.stdout], said()).toEqual([[0, null], 'TP 1 and TP 2; sunny\n']);
});
