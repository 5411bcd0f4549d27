/** JSON passes between programs, commands, scripts and models. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { dataOf, ParkNowError, textOf } from '../../../src/client/client.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { hasParked, teamsOn } from '../../support/teams.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const { team, startWorker } = teamsOn(mesh);
const { application } = applicationsOf(mesh);

const VALUES = [{ count: 2, list: [-1.5, 2 ** 53, 2.5e16, 6.02e23, 'é 😀\n\u2028\x1b"'] }, [], 0, false, null, '', '7'];
const part = (data) => ({ kind: 'data', data });
const echoData = ({ message }) => ({ data: dataOf(message) });
const ask = (from, to, ...words: string[]) => ws.run(['ask', '--as', from.name, '--to', to.name, ...words]);
const postsOn = async (agent, channel: string) => (await agent.history(channel)).items.map(({ msg }) => msg);

async function startDataWorker({ name }, script: string, ...flags: string[]) {
  const worker = startWorker(name, script, '--data', ...flags);
  await Promise.race([ws.said(worker, 'working as', 120_000).catch(() => {}), worker.ended]);
  expect(worker.stderr()).toContain('working as');
}

it('a program, a command and a model get the same JSON back from a handler and from a script', async () => {
  const [user, handler, script] = await team('user', 'handler', 'script');
  handler.serve(echoData);
  await startDataWorker(script, 'cat');
  const { call } = await application(user.name);
  for (const worker of [handler, script]) {
    for (const data of VALUES) {
      const [to, text] = [worker.name, JSON.stringify(data)];
      expect((await user.ask({ to, data })).parts).toEqual([part(data)]);
      expect(await ask(user, worker, text, '--data')).toMatchObject({ code: 0, stdout: `${text}\n` });
      expect(await call('ask', { to, text, data: true })).toMatchObject({ reply: { text } });
    }
  }
});

it('a script gets the data of its child’s reply', async () => {
  const [user, planner, coder] = await team('user', 'planner', 'coder');
  coder.serve(() => ({ data: { total: 4711 } }));
  startWorker(planner.name, `code=$(cotal ask --child --to ${coder.name} - --as ${planner.name}); echo "got $code"`);
  expect(textOf(await user.ask({ to: planner.name, text: 'plan' }))).toBe('got {"total":4711}');
});

it('ask prints data only if the reply has no text, and warns of what it leaves out', async () => {
  const [user, clerk] = await team('user', 'clerk');
  clerk.serve(({ message }) => ({ parts: JSON.parse(textOf(message)) }));
  for (const [parts, stdout, warns] of [
    [[{ kind: 'text', text: 'done' }, part(1)], 'done\n', true],
    [[{ kind: 'text', text: '' }, part(1), part('a')], '1\n"a"\n', false],
    [[{ kind: 'com.example.vote' }, part(null)], 'null\n', true],
  ]) {
    const ran = await ask(user, clerk, JSON.stringify(parts));
    expect([ran.stdout, ran.stderr.includes('--json shows them')]).toEqual([stdout, warns]);
  }
});

it('parked and ask show data in a terminal, without its control characters', async () => {
  const [user, clerk] = await team('user', 'clerk');
  const data = { note: '\x1b[2J\x9b2J\u202e\u2028' };
  clerk.serve(({ message }) => (textOf(message) ? { data } : Promise.reject(new ParkNowError('no'))));
  await user.post({ to: clerk.name, data });
  await hasParked(clerk);
  for (const [line, shown] of [
    [`parked ${clerk.name}`, '{"note":"\\u001b[2J� "}'],
    [`ask --to ${clerk.name} go --as ${user.name}`, '{"note":"\\u001b[2J\\u009b2J\\u202e\\u2028"}'],
  ]) {
    const terminal = ws.terminal(`cotal ${line}`);
    await terminal.ended;
    expect(terminal.stdout()).toContain(shown);
  }
});

it('parked shows the text of a post, even if long data comes before it', async () => {
  const [user, clerk] = await team('user', 'clerk');
  clerk.serve(() => Promise.reject(new ParkNowError('no')));
  await user.post({ to: clerk.name, parts: [part('x'.repeat(200)), { kind: 'text', text: 'Refund order 17' }] });
  await hasParked(clerk);
  expect((await ws.run(['parked', clerk.name])).stdout).toContain(': Refund order 17\n');
});

it('post --data reads an argument, stdin or a file, sends no invalid JSON, and finds no mentions', async () => {
  const [user] = await team('user');
  const [channel, data] = ['team.files', { note: `é @${user.name} ` }];
  const saved = `\ufeff${JSON.stringify(data, null, 2)}\n`.replaceAll('\n', '\r\n');
  writeFileSync(join(ws.root, '8.json'), saved);
  writeFileSync(join(ws.root, '16.json'), saved, 'utf16le');
  const post = (source: string) => ws.shell(`cotal post ${channel} --as ${user.name} --data ${source}`);
  for (const source of [`'${JSON.stringify(data)}'`, '- < 8.json', '--file 16.json']) {
    expect(await post(source)).toMatchObject({ code: 0 });
  }
  expect(await post(`'{"a":x}'`)).toMatchObject({ code: 64, stderr: expect.stringContaining('line 1, column 6') });
  expect(await post('9007199254740993')).toMatchObject({ code: 64, stderr: expect.stringContaining('in quotes') });
  const posts = (await postsOn(user, channel)).map(({ parts, mentions, addressees }) => ({
    parts,
    mentions,
    addressees,
  }));
  expect(posts).toEqual(Array(3).fill({ parts: [part(data)] }));
});

it('ask --data with only an id waits again', async () => {
  const [user, clerk] = await team('user', 'clerk');
  expect(await ask(user, clerk, '[1]', '--data', '--id', 'job', '--wait', '0')).toMatchObject({ code: 124 });
  clerk.serve(echoData);
  expect(await ask(user, clerk, '--data', '--id', 'job')).toMatchObject({ code: 0, stdout: '[1]\n' });
});

it('a repeated run finds its children by their data, from a command and from a model', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  expert.serve(({ message }) => ({ data: [dataOf(message), expert.runs.length] }));
  await user.post({ to: planner.name, text: 'plan' });
  await ws.said(startWorker(planner.name, 'printenv COTAL_JOB > job; echo noted >&2; sleep 600'), 'noted\n', 120_000);
  const env = { COTAL_JOB: readFileSync(join(ws.root, 'job'), 'utf8') };
  for (const [json, order] of [
    ['{"a":1}', [2, 3]],
    ['{ "a": 1 }', [3, 2]],
  ]) {
    const ran = await ws.run(['ask', '--child', '--to', expert.name, json, '--data', '--as', planner.name], { env });
    expect(ran).toMatchObject({ code: 0, stdout: '[{"a":1},1]\n' });
    const { call } = await application(planner.name, { flags: ['--child'], env });
    for (const n of order) {
      const { reply, note } = await call('ask', { to: expert.name, text: `${n}`, data: true });
      expect([reply.text, note]).toEqual([`[${n},${n}]`, undefined]);
    }
  }
});

it('work --data parks a post without data at once, and fails a run whose output is no JSON', async () => {
  const [user, clerk] = await team('user', 'clerk');
  await startDataWorker(
    clerk,
    'eval "$(tee -a runs | jq -r .)"',
    '--attempts',
    '2',
    '--backoff',
    '1ms',
    '--pause',
    '1ms',
  );
  const outcomeOf = (content) => user.ask({ to: clerk.name, ...content }).then(dataOf, ({ facts }) => facts.outcome);
  const failing = ['echo done', 'echo 9007199254740993', "printf '\\377'"];
  await user.post({ to: clerk.name, text: 'a reply is not run', replyTo: 'earlier' });
  expect(await outcomeOf({ text: '"echo 1"' })).toBe('parked');
  for (const data of failing) expect(await outcomeOf({ data })).toBe('parked');
  expect(await outcomeOf({ data: 'echo' })).toBe('no-reply');
  expect((await clerk.parked()).items.map(({ reason }) => reason)).toEqual([
    'it has no data, which a worker with --data needs',
    expect.stringContaining('its output cannot be read as JSON at line 1, column 1'),
    expect.stringContaining('put it in quotes'),
    'its output is not JSON in UTF-8',
  ]);
  const inputs = [...failing.flatMap((data) => [data, data]), 'echo'].map((data) => `${JSON.stringify(data)}\n`);
  expect(readFileSync(join(ws.root, 'runs'), 'utf8')).toBe(inputs.join(''));
});

it('a script gets the bare value only with --data, which needs no --reply and refuses --input', async () => {
  const [user, clerk] = await team('user', 'clerk');
  const work = async (flags: string) => {
    await user.post({ to: clerk.name, data: [2] });
    return ws.shell(`cotal work --as ${clerk.name} --limit 1 ${flags} -- sed 's/^/got /'`);
  };
  expect(await work('')).toMatchObject({ code: 0, stdout: 'got {"kind":"data","data":[2]}\n' });
  expect(await work('--data')).toMatchObject({ code: 0, stdout: 'got [2]\n' });
  expect(await work('--data --input text')).toMatchObject({
    code: 64,
    stderr: expect.stringMatching(/--data.*--input/),
  });
});

it('a model posts JSON only with data, which mentions nobody', async () => {
  const [model] = await team('model');
  const { call } = await application(model.name);
  const [channel, text] = ['team.models', '"for @bob "'];
  for (const tool of ['post', 'ask']) {
    await expect(call(tool, { channel, text: '[1,]', data: true })).rejects.toThrow(/column 4.*Nothing was sent/s);
    await expect(call(tool, { channel, text, data: { a: 1 } })).rejects.toThrow('goes into text, as a string');
  }
  await call('ask', { channel, text, data: true, wait_seconds: 0 });
  for (const data of ['true', false]) await call('post', { channel, text, data });
  expect((await postsOn(model, channel)).map(({ parts, mentions }) => ({ parts, mentions }))).toEqual([
    { parts: [part('for @bob ')] },
    { parts: [part('for @bob ')] },
    { parts: [{ kind: 'text', text }], mentions: ['bob'] },
  ]);
});

it('a model that asks again with an id is refused only if the content differs', async () => {
  const [model, clerk] = await team('model', 'clerk');
  const { call } = await application(model.name);
  const noteOf = async (input) => (await call('ask', { id: 'job', wait_seconds: 0, ...input })).note;
  for (const same of [{ to: clerk.name, text: '[1]', data: true }, {}, { data: true }, { text: '[ 1 ]', data: true }]) {
    await expect(noteOf(same)).resolves.not.toContain('NOT sent');
  }
  for (const other of [{ text: '[2]', data: true }, { text: '[1]' }]) {
    await expect(noteOf(other)).rejects.toThrow('was used for a question with other content');
  }
  clerk.serve(echoData);
  expect(await call('ask', { id: 'job' })).toMatchObject({ reply: { text: '[1]' } });
});

it('a handler that returns { data: undefined } is advised to use null', async () => {
  const [user, clerk] = await team('user', 'clerk');
  clerk.serve(echoData);
  await user.post({ to: clerk.name, text: 'no data' });
  expect((await hasParked(clerk)).reason).toMatch(/undefined.*use null/);
});
