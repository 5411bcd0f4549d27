/** Posts of clients that use nothing of plane3, and so check nothing before they send. */
import { jetstream } from '@nats-io/jetstream';
import { connect, credsAuthenticator } from '@nats-io/transport-node';
import { expect, it, onTestFinished } from 'vitest';
import { type Agent, textOf } from '../../../src/client/client.ts';
import type { IssuedAgent } from '../../../src/manager/embed.ts';
import { readAll, untilHandedOff } from '../../support/agents.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

const mesh = new RunningMesh();
const nested = (depth: number): string => `${'['.repeat(depth)}${']'.repeat(depth)}`;
const texts = async (agent: Agent, limit: number): Promise<string[]> =>
  (await readAll(agent, { limit, idleMs: 60_000 })).map(({ message }) => textOf(message));

async function connectStock({ creds }: IssuedAgent) {
  const authenticator = credsAuthenticator(Buffer.from(creds));
  const { nkey } = authenticator() as { nkey: string };
  const connection = await connect({ servers: mesh.url, authenticator, inboxPrefix: `_INBOX_${nkey}` });
  onTestFinished(() => connection.close());
  return connection;
}

/** Returns a function that posts a text, with further members of the JSON object that replace the usual ones. */
async function sender(name: string, channel: string) {
  const issued = await mesh.add(name);
  const connection = await connectStock(issued);
  return async (text: string, ...members: string[]): Promise<void> => {
    const from = { id: issued.principal, name };
    const usual = { id: text, ts: 1, space: 'main', channel, from, parts: [{ kind: 'text', text }] };
    const body = `${[JSON.stringify(usual).slice(0, -1), ...members].join(', ')}}`;
    const ack = await connection.request(`cotal.main.chat.${issued.principal}.${channel}`, body, { timeout: 30_000 });
    expect(ack.json()).toMatchObject({ stream: 'CHAT_main' });
  };
}

it('a post from a plain NATS client reaches the member with its null fields dropped and its ISO time turned into milliseconds', async () => {
  const issued = await mesh.add('bob');
  const bob = await mesh.connect(issued);
  await bob.join('team.python');
  const post = await sender('python', 'team.python');
  const big = '"build": 12345678901234567890';
  await post('hello', '"replyTo": null', '"mentions": null', '"ts": "2030-01-31T12:00:00.250000+01:00"', big);
  await untilHandedOff(bob, 1);
  const ts = Date.UTC(2030, 0, 31, 11, 0, 0, 250);
  expect((await bob.history('team.python')).items).toMatchObject([{ msg: { ts } }]);
  const { consumers } = jetstream(await connectStock(issued));
  const copy = await (await consumers.get('DLV_main', `dlv_local-bob-${issued.lifecycleUid}`)).next();
  expect(copy?.json()).toMatchObject({ msg: { ts, parts: [{ text: 'hello' }] } });
  expect(copy?.string()).not.toContain('null');
  expect(copy?.string()).toContain(big);
});

it('two different posts with the same id both become pending for a member, but a byte-identical repeat does not', async () => {
  const carol = await mesh.member('carol', 'team.nightly');
  const post = await sender('nightly', 'team.nightly');
  for (const text of ['green', 'green', 'RED']) await post(text, '"id": "nightly"');
  await post('end');
  await untilHandedOff(carol, 3);
  expect(await carol.pendingCount()).toMatchObject({ pending: 3 });
});

it('cotal post warns that the text was not stored when its --id was already used for another text', async () => {
  await mesh.member('dave', 'team.build');
  await (await mesh.connect(await mesh.add('alice'))).post({ channel: 'team.build', text: 'green', id: 'nightly' });
  const { code, output } = await mesh.shell('cotal post team.build RED --id nightly --as alice');
  expect([code, output]).toEqual([0, expect.stringMatching(/^! post \d+ .* this text was not stored\n$/)]);
});

it('cotal post answers a repeated post as a duplicate, and says that nothing is left to do', async () => {
  await mesh.add('gina');
  const command = 'cotal post team.again green --id nightly --as gina --json';
  await mesh.shell(command);
  expect(JSON.parse((await mesh.shell(command)).output)).toMatchObject({
    duplicate: true,
    warnings: [expect.stringContaining('if it is the same post, nothing is left to do')],
  });
});

it('a post that mentions 145,000 names does not stop the writer', async () => {
  const erin = await mesh.member('erin', 'team.after');
  expect((await mesh.shell('cotal channel set team.crowd --class live')).code).toBe(0);
  const names = Array.from({ length: 145_000 }, (_, n) => n.toString(36));
  await (await sender('crowd', 'team.crowd'))('all', `"mentions": ${JSON.stringify(names)}`);
  await (await sender('after', 'team.after'))('next');
  await untilHandedOff(erin, 1);
  expect(await texts(erin, 1)).toEqual(['next']);
});

it('posts beyond the format limits block no reader, and the log and cotal doctor name their sender and field', async () => {
  const frank = await mesh.member('frank', 'team.limits');
  const post = await sender('careless', 'team.limits');
  await post('field', `"hunter2": ${nested(20_000)}`);
  await post('part', `"parts": [{"kind": "com.example.tree", "tree": ${nested(20_000)}}]`);
  for (const _ of [1, 2]) await post('time', '"ts": "yesterday"');
  await post('deepest', `"parts": [{"kind": "text", "text": "deepest"}, {"kind": "data", "data": ${nested(1_000)}}]`);
  await post('next');
  await untilHandedOff(frank, 2);
  await frank.close();
  for (const command of ['channel history team.limits', 'inbox --confirm']) {
    const { code, output } = await mesh.shell(`cotal ${command} --as frank --json`);
    const posts = output.trim().split('\n');
    expect([code, ...posts.map((line) => JSON.parse(line).parts[0].text)]).toEqual([0, 'deepest', 'next']);
  }
  expect((await mesh.shell('cotal down delivery && cotal up --detach --no-manager')).code).toBe(0);
  const doctor = await mesh.shell('cotal doctor');
  expect(doctor.code).toBe(1);
  expect(doctor.output).toContain('2 of local.careless (ts: ');
  for (const report of [doctor.output, mesh.ws.log()]) {
    for (const field of ['an unknown field', 'parts.0', 'ts'])
      expect(
        report.split('\n').filter((line) => line.includes('local.careless') && line.includes(`(${field}: `)),
      ).toHaveLength(1);
    expect(report).not.toContain('hunter2');
  }
});
