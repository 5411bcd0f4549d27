/** Runs the examples of the README as they are printed. */
import { generateText, isStepCount, tool } from 'ai';
import { MockLanguageModelV4 } from 'ai/test';
import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { Plane3Error, textOf as textOfMessage } from '../../src/client/client.ts';
import { addAgent } from '../../src/manager/embed.ts';
import { readAll, textOf } from '../support/agents.ts';
import { blocksOf, examplesOn } from '../support/examples.ts';
import { RunningMesh } from '../support/running-mesh.ts';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';

const mesh = new RunningMesh();
const { start, expectAgent } = examplesOn(mesh);

it('the README’s cotal ask example is answered by a worker that is started later', async () => {
  const station = new Workstation();
  onTestFinished(async () => void (await station.dispose()));
  const block = blocksOf('README.md', 'sh').find((each) => each.includes('cotal work')) ?? '';
  const lines = block.replaceAll('bin/', '').replace('cotal up', 'cotal up --port 0').trim().split('\n');
  const [ask = '', work = ''] = lines.splice(-2);
  expect(await station.shell(lines.join('\n'))).toMatchObject({ code: 0 });
  const answer = station.shell(`${ask}\nwait $!`);
  await until(async () => (await station.shell('cotal pending bob')).stdout.includes('1 pending'), 'no question waits');
  expect(await station.shell(work)).toMatchObject({ code: 0 });
  expect(await answer).toMatchObject({ code: 0, stdout: 'IS ANYBODY THERE?\n' });
  const more = blocksOf('README.md', 'sh').find((each) => each.includes('cotal join')) ?? '';
  const ran = await station.shell(more.replaceAll('bin/', '').replace(/^cotal status.*/m, ''));
  expect(ran).toMatchObject({ code: 0, stdout: expect.stringContaining('local.alice: hello') });
});

it('the example agent in README.md joins, reads and confirms', async () => {
  await expectAgent({ name: 'readme', page: 'README.md', module: 'plane3/client', says: 'noted' });
});

it('the README’s planner has its model’s tool call answered by a child job', async () => {
  const direct = async (name) => mesh.connect(await addAgent(mesh.station, { name, direct: true }));
  const [traveller, planner, flights] = [await direct('traveller'), await direct('planner'), await direct('flights')];
  const result = (unified, part) => ({
    content: [part],
    finishReason: { unified },
    usage: { inputTokens: {}, outputTokens: {} },
    warnings: [],
  });
  const model = new MockLanguageModelV4({
    async doGenerate({ prompt }) {
      const { text, output } = prompt.at(-1).content[0];
      if (output) return result('stop', { type: 'text', text: `take ${output.value}` });
      return result('tool-calls', {
        type: 'tool-call',
        toolCallId: '1',
        toolName: 'flights',
        input: JSON.stringify({ text }),
      });
    },
  });
  const scope = { planner, model, generateText, isStepCount, tool, z, Plane3Error, textOf: textOfMessage };
  const code = blocksOf('README.md', 'js').find((block) => block.includes('job.ask'));
  const example = new Function(...Object.keys(scope), `return (async () => { ${code} })();`);
  const working = [
    example(...Object.values(scope)),
    flights.work(async ({ message }) => `the flight to ${textOfMessage(message)}`),
  ];
  expect(textOfMessage(await traveller.ask({ to: 'planner', text: 'Lisbon' }))).toBe('take the flight to Lisbon');
  await Promise.all([planner.close(), flights.close(), ...working]);
});

it('the README’s embedded daemon stands by, takes over from the mesh’s own, and ends on Ctrl-C', async () => {
  const [sender, member] = [await mesh.member('author'), await mesh.member('audience', 'team.news')];
  const daemon = start('README.md', 'plane3/manager', mesh.ws.root);
  for (const line of ['delivery: standing by', 'local.audience'])
    await until(() => daemon.output().includes(line), daemon.output);
  expect(await mesh.shell('cotal down delivery')).toMatchObject({ code: 0 });
  await sender.post({ channel: 'team.news', text: 'embedded' });
  const read = await readAll(member, { limit: 1, idleMs: 60_000 });
  expect(read.map(textOf)).toEqual(['embedded']);
  const { output } = await mesh.shell('cotal doctor --fix');
  expect(output).toMatch(/✓ delivery\.process +embedded/);
  expect(output).not.toContain('stale process record');
  daemon.child.kill('SIGINT');
  expect(await daemon.ended).toEqual([0, expect.any(String)]);
  expect(await mesh.shell('cotal up --detach')).toMatchObject({ code: 0 });
});
