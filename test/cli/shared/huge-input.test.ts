/** A huge input gets a short answer. */
import { expect, it } from 'vitest';
import { Plane3Error } from '../../../src/client/client.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

const mesh = new RunningMesh();
const { rawApplication } = applicationsOf(mesh);
const SHORT = 3_000;
const HUGE = `start${'x y'.repeat(33_333)}end`;

it('cotal mcp refuses huge arguments briefly, and keeps serving with a heap of 256 MB', async () => {
  await mesh.member('model', 'team.model');
  const { child, next } = await rawApplication('model', { env: { NODE_OPTIONS: '--max-old-space-size=256' } });
  let id = 0;
  const call = (name, input) => {
    const params = `{"name":"${name}","arguments":{${input}}}`;
    child.stdin.write(`{"jsonrpc":"2.0","id":${++id},"method":"tools/call","params":${params}}\n`);
    return next();
  };
  const post = '"channel":"team.model","text":"hi"';
  const list = (count, item = '{}') => `[${Array(count).fill(item)}]`;
  const nested = (depth) => '['.repeat(depth) + ']'.repeat(depth);
  const unknown = Array.from({ length: 300_000 }, (_, n) => `"k${n}":1`);
  for (const [name, input, refusal] of [
    ['post', `${post},"mention":${list(300_000)}`, 'mention: a list may have at most 1000 items'],
    ['post', `${post},"mention":"${list(1_300_000)}"`, 'at most 1000 items'],
    ['post', `${post},"mention":${list(1_000)}`, 'mention.0: '],
    ['post', `${post},"mention":${list(3_000_000)}`, 'the limit is 4194304'],
    ['post', `${post},"mention":${nested(5_000_000)}`, 'the limit is 4194304'],
    ['post', `${post},"mention":${nested(2_000_000)}`, 'mention.0: '],
    ['history', `"channel":"team.model","since":${nested(2_000_000)}`, 'since: '],
    ['post', `${post},${unknown}`, 'k0'],
    [HUGE, post, 'not found'],
  ]) {
    const answer = await call(name, input);
    expect.soft(answer?.length, refusal).toBeLessThan(SHORT);
    expect.soft(answer?.slice(0, SHORT)).toContain(refusal);
  }
  const { result } = JSON.parse(await call('post', `${post},"mention":${list(1_000, '"model"')}`));
  expect(result.structuredContent).toMatchObject({ duplicate: false });
});

it('errors and remarks show the start and the end of a huge name or id, and no command with a part of it', async () => {
  for (const name of ['asker', 'away']) {
    expect(await mesh.ws.run(['agent', 'add', name, '--direct', '--join', 'team.a'])).toMatchObject({ code: 0 });
  }
  const ask = ['ask', '--as', 'asker', '--to', 'away', '--id', HUGE, '--wait', '1s'];
  for (const [words, code, said] of [
    [['post', HUGE, 'hi', '--as', 'asker'], 64, 'yend" is not a valid channel'],
    [[...ask, 'hi'], 124, 'to wait again, repeat this command'],
    [[...ask, 'hi'], 124, 'yend was asked before'],
    [['post', 'team.a', 'hi', '--as', 'asker', '--mention', 'x'.repeat(100_000)], 0, 'x gets no copy'],
  ]) {
    const ran = await mesh.ws.run(words);
    expect.soft(ran.stderr.length, words[0]).toBeLessThan(SHORT);
    expect.soft([ran.code, ran.stderr.slice(0, SHORT)]).toEqual([code, expect.stringContaining(said)]);
    expect.soft(ran.stderr.includes('--id ')).toBe(false);
  }
});

it('an error hides a secret before it cuts, and keeps its facts and a long path whole', () => {
  const id = `nats://ann:${'secret'.repeat(5_000)}@host ${HUGE}`;
  const error = new Plane3Error('mcp.which-question', { id });
  expect(error.message.length).toBeLessThan(SHORT);
  expect(error.message).toContain('nats://***@host startx');
  expect(error.facts.id).toBe(id);
  const path = '/folder'.repeat(580);
  const missing = new Plane3Error('agent.no-credential', { name: HUGE, path });
  expect(missing.message).toContain(`(${path})`);
  expect(missing.help).not.toContain('startx');
});
