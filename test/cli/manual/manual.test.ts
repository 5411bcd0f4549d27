/** Runs the examples of the guides and the reference as they are printed. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text as bodyOf } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { dataOf, ParkNowError, textOf as textOfMessage } from '../../../src/client/client.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { readAll, textOf } from '../../support/agents.ts';
import { blocksOf, examplesOn } from '../../support/examples.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

const mesh = new RunningMesh();
const { start, startWith, expectAgent } = examplesOn(mesh);

it('the commands of team.md and timers.md succeed, and print what the pages show', async () => {
  writeFileSync(join(mesh.ws.root, 'bob.py'), blocksOf('docs/team.md', 'python')[0]);
  const blocks = ['docs/team.md', 'docs/reference/timers.md'].flatMap((page) => blocksOf(page, 'console'));
  const printed = {};
  for (const step of blocks.join('').split(/^\$ /m).slice(1)) {
    const [line = '', ...shown] = step.split('\n');
    const ran = await mesh.shell(line);
    expect(ran, line).toEqual({ code: 0, output: shown.join('\n') || expect.any(String) });
    printed[line] = ran.output;
  }
  expect(printed).toMatchObject({
    "cotal history 'team.>' --since 12h": expect.stringMatching(/deploy on Friday.*the build is red/s),
    'cotal members team.plan': expect.stringContaining('local.alice, local.bob, local.cleo'),
    'cotal pending --post 4': expect.stringMatching(/^local\.bob .*\nlocal\.cleo .*\n$/),
  });
});

it.each([
  { name: 'library', page: 'docs/agents.md', module: 'plane3/client', says: 'noted' },
  { name: 'stock', page: 'docs/reference/protocol.md', module: '@nats-io/transport-node', says: 'hello' },
])('the example agent in $page joins, reads and confirms', async (example) => {
  await expectAgent(example);
});

it('the worker in worker.md outlasts a rate limit, parks a hopeless job, and drains at SIGTERM', async () => {
  const asked = [];
  const service = createServer(async (request, response) => asked.push({ job: await bodyOf(request), response }));
  await once(service.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void service.close());
  const added = await mesh.add('forwarder');
  const [sender, same] = [await mesh.member('employer', 'team.jobs'), await mesh.connect(added)];
  await same.join('team.jobs');
  const address = `http://127.0.0.1:${service.address().port}`;
  const worker = startWith('docs/reference/worker.md', 'new NotNowError', added.credsPath, address);
  const responseTo = async (job) => {
    await until(() => asked.length > 0, worker.output, 60_000);
    expect(asked[0].job).toBe(job);
    return asked.shift().response;
  };

  await sender.post({ channel: 'team.jobs', text: 'hopeless' });
  (await responseTo('hopeless')).writeHead(400).end('no such order');
  await sender.post({ channel: 'team.jobs', text: 'limited' });
  (await responseTo('limited')).writeHead(429).end();
  const inFlight = await responseTo('limited');
  worker.child.kill('SIGTERM');
  expect((await mesh.shell('cotal parked --as forwarder')).code).toBe(0);
  inFlight.end('done');

  expect(await worker.ended).toEqual([0, expect.any(String)]);
  expect((await readAll(sender, { limit: 1, idleMs: 30_000 })).map(textOf)).toEqual(['done']);
  expect(JSON.stringify(await same.parked())).toContain('no such order');
});

it('the workers in agents.md answer JSON and a text, retry a dead letter, and print what the page shows', async () => {
  const direct = async (name) => mesh.connect(await addAgent(mesh.station, { name, direct: true }));
  const [alice, bob, printed] = [await direct('buyer'), await direct('seller'), []];
  const scope = {
    alice,
    bob,
    agent: bob,
    dataOf,
    ParkNowError,
    textOf: textOfMessage,
    console: { log: (...all) => printed.push(all) },
  };
  const run = (excerpt) => {
    const code = blocksOf('docs/agents.md', 'js').find((block) => block.includes(excerpt));
    return new Function(...Object.keys(scope), `return (async () => { ${code} })();`)(...Object.values(scope));
  };
  await run('onOutcome');
  expect(printed.splice(0)).toEqual([['confirmed', 1], [{ total: 6 }]]);
  await run('retryParked');
  expect(printed).toEqual([['parked'], ['print it'], ['printed']]);
  const working = run('toUpperCase');
  expect(textOfMessage(await alice.ask({ to: 'seller', text: 'hello' }))).toBe('HELLO');
  await Promise.all([bob.close(), working]);
});

it('the first examples of workers.md have scripts answer a private question and a JSON job', async () => {
  const station = new Workstation();
  onTestFinished(async () => void (await station.dispose()));
  const blocks = blocksOf('docs/workers.md', 'sh').slice(0, 2);
  const script = blocks.map((block) => `${block}kill $!\nwait\n`).join('');
  const ran = await station.shell(`cotal up --detach --port 0\n${script}cotal down`);
  for (const block of blocks) {
    expect(ran).toMatchObject({ code: 0, stdout: expect.stringContaining(`\n${block.split('# prints: ')[1]}`) });
  }
});

it('the example manager in embedding.md adds, grants, lists and retires an agent', async () => {
  const { ended } = start('docs/reference/embedding.md', 'plane3/manager', mesh.ws.root);
  expect(await ended).toEqual([0, expect.stringMatching(/local\.scout may read team\.>\n.*retired\n$/s)]);
});

it('the example daemon in manager.md runs from an injected secret store and delivers to a waiting agent', async () => {
  const [sender, added] = [await mesh.member('sender'), await mesh.add('early')];
  const prepare = blocksOf('docs/manager.md', 'sh').join('');
  expect(await mesh.shell(`cotal join team.plan --as early\n${prepare}`)).toMatchObject({ code: 0 });
  await sender.post({ channel: 'team.plan', text: 'kept' });
  const agent = start('docs/agents.md', 'plane3/client', added.credsPath);
  await until(() => agent.output().includes('no delivery daemon is ready in space main'), agent.output);
  const daemon = start('docs/manager.md', 'plane3', `${mesh.ws.root}/secrets`);
  expect(await agent.ended).toEqual([0, expect.stringContaining('local.sender: kept')]);
  daemon.child.kill('SIGTERM');
  expect(await daemon.ended).toEqual([0, expect.any(String)]);
});
