/** What release 8ba61e5 left: direct questions, the limits of its store, remembered ports and a signing key that it kept. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { noticeSchema, ROOM_METADATA } from '../../src/domain/storage/room.ts';
import { freeNodePorts } from '../../src/torture/brokers.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { until } from '../support/until.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

/** The asker's file from before `agent resign --keep-old`. */
const OLD_KEY = 'old-key.agent.json';

/** Moves the remembered ports of daemon and manager to free ones. */
async function moveToFreePorts({ ws }: MeshSample): Promise<number[]> {
  const [daemon, manager] = await freeNodePorts(2);
  const remembered = ws.read('http.KEY.json') ?? '';
  const moved = remembered.replace(/19464|19465/g, (port) => `${port === '19464' ? daemon : manager}`);
  writeFileSync(ws.file('http.KEY.json'), moved);
  return [daemon, manager];
}

const metrics = async (port: number) => (await fetch(`http://127.0.0.1:${port}/metrics`)).text();

/** The asker left four questions for the clerk, whose ids say what became of them. */
async function expectQuestions(mesh: MeshSample): Promise<void> {
  await mesh.as(OLD_KEY, async (asker) => {
    const again = (id: string) => asker.ask({ to: 'clerk', text: `${id} question`, id }, { waitMs: 60_000 });
    const answer = async (id: string) => {
      const reply = await again(id);
      return [textOf(reply), reply.from.id, reply.replyTo, reply.contextId];
    };
    expect(await answer('answered')).toEqual(['old answer', 'local.clerk', 'answered', 'c-answered']);
    await expect(again('silent')).rejects.toMatchObject({ code: 'ask.unanswered', facts: { outcome: 'no-reply' } });
    await expect(again('parked')).rejects.toMatchObject({
      code: 'ask.unanswered',
      facts: { outcome: 'parked', exitCode: 65 },
    });

    expect((await mesh.cotal('parked --json')).json()).toMatchObject({
      member: 'local.clerk',
      exitCode: 65,
      stderr: 'too hard',
      msg: { id: 'parked' },
    });
    await mesh.cotal('parked --as clerk --retry all');
    const worker = 'work --as clerk --reply --limit 2 --json -- tr a-z A-Z'.split(' ');
    const { stdout, stderr } = await mesh.ws.run(worker, { cwd: mesh.ws.root });
    expect(stdout.match(/(?<="id":")\w+/g), stderr).toEqual(['open', 'parked']);
    expect(await answer('open')).toEqual(['OPEN QUESTION', 'local.clerk', 'open', 'c-open']);
    expect(await answer('parked')).toEqual(['PARKED QUESTION', 'local.clerk', 'parked', 'c-parked']);
  });
  const { items } = await mesh.as('clerk', (clerk) => clerk.history('to.clerk'));
  expect(items.map(({ msg }) => msg.id)).toEqual(['answered', 'silent', 'parked', 'open']);
}

async function expectAllData(mesh: MeshSample): Promise<void> {
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  await expectQuestions(mesh);
  await mesh.expectDelivering();
  // The sample has kept its old signing key for longer than the day that a rollout may take.
  const { stdout } = await mesh.cotal('doctor', 1);
  expect(stdout.match(/(?<=^✗ )\S+/gm)).toEqual(['agents.resigned']);
  expect(stdout).toMatch(/store\.space.*--max-store 200 MiB.*16 MiB/);
  expect(stdout).toMatch(/agents\.resigned.*replaced signing keys are accepted/);
  expect(await mesh.up('--history 501')).toContain('--history of space main is now 501; it was 500');
}

it('the workspace of release 8ba61e5 starts with all its data, its ports, its limits and its old signing key', async () => {
  const mesh = new MeshSample('8ba61e5', { manager: true }).withWorkspace();
  await mesh.expireCredentials();
  const [daemon, manager] = await moveToFreePorts(mesh);
  // `up` writes CHAT's metadata anew, but a daemon of today also reads what a manager of that release wrote.
  const [chat] = globSync(mesh.ws.file('broker/store/jetstream/*/streams/CHAT_main/meta.inf'));
  const notice = JSON.parse(JSON.parse(readFileSync(chat, 'utf8')).metadata[ROOM_METADATA]);
  expect(noticeSchema.parse(notice)).toMatchObject({ ...notice, by: 'max-store' });

  expect(await mesh.up()).not.toContain('--history');
  await until(
    async () => /^plane3_store_capacity_bytes 209715200$/m.test(await metrics(daemon)),
    'the daemon shows --max-store on its port',
  );
  expect(await metrics(manager)).toContain('plane3_credential_expiry_seconds{name="manager"}');
  await expectAllData(mesh);

  await mesh.cotal('agent resign --drop-old');
  await mesh.cotal('doctor');
  await expect(mesh.as(OLD_KEY, async () => {})).rejects.toMatchObject({ code: 'credential.refused' });
  expect(await mesh.as('asker', async (asker) => asker.principal)).toBe('local.asker');
});

it('the backup of release 8ba61e5 is restored with all its data, its limits and its old signing key', async () => {
  const mesh = new MeshSample('8ba61e5', { manager: true });
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.expireCredentials();
  await mesh.up();
  await expectAllData(mesh);
});
