/** What release 6f1a35e left when its mesh and two workers were killed: trees that are half done, locks, and a link's withdrawal. */
import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { leaseRowSchema } from '../../src/domain/wire/rows.ts';
import { advertisedAddresses } from '../../src/services/local/broker/advertised.ts';
import { withdrawalFile } from '../../src/services/local/workspace/withdrawal-file.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

/** The handler and the command that had begun the trees. Each had the payer's answer, and waited for the approver's. */
async function plan({ ask }) {
  const replies = [await ask({ to: 'payer', text: 'refund 7' }), await ask({ to: 'approver', text: 'close 7' })];
  return replies.map(textOf).join('\n');
}
const SCRIPT = `
  cotal ask --child --as scripted --to payer --id pay "refund 8"
  cotal ask --child --as scripted --to approver "close 8"`;

async function expectTreesToFinish(mesh: MeshSample): Promise<void> {
  const { children, trace } = mesh.expected;
  const runs = [];
  const answer = ({ message }) => {
    runs.push(message);
    return 'done today';
  };
  const finished = new AbortController();
  const specialists = ['payer', 'approver'].map((name) =>
    mesh.as(name, (agent) => agent.work(answer, { signal: finished.signal })),
  );
  const [command] = await Promise.all([
    mesh.ws.shell(`cotal work --as scripted --reply --limit 1 -- sh -ec '${SCRIPT}'`),
    mesh.as('planner', (planner) => planner.work(plan, { limit: 1 })),
  ]);
  finished.abort();
  await Promise.all(specialists);
  expect(command.code, command.stderr).toBe(0);

  expect(runs).toMatchObject([
    { id: children['order-7'][1], parent: { id: 'order-7' } },
    { id: children['order-8'][1], parent: { id: 'order-8' }, trace },
  ]);
  expect((await mesh.inbox('asker')).sort()).toEqual(['paid 7\ndone today', 'paid 8\ndone today\n']);
  const tree = (await mesh.cotal('job order-7 --json')).stdout.trim().split('\n');
  expect(tree.map((line) => JSON.parse(line))).toMatchObject(
    ['order-7', ...children['order-7']].map((id) => ({ id, state: 'answered' })),
  );
}

async function expectAllData(mesh: MeshSample): Promise<void> {
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  await expectTreesToFinish(mesh);
  await mesh.expectDelivering();
  expect(advertisedAddresses(mesh.ws.root)).toEqual([{ host: 'mesh.example.com', port: 4333 }]);
}

it('the workspace of release 6f1a35e starts in spite of its locks, and its trees finish without a second payment', async () => {
  const mesh = new MeshSample('6f1a35e', { manager: true }).withWorkspace();
  await mesh.expireCredentials();
  const locksOfUp = () => globSync(mesh.ws.file('up.lock*'));
  expect(locksOfUp()).toHaveLength(2);
  await mesh.up();
  expect(locksOfUp()).toEqual([]);
  await expectAllData(mesh);

  // The server had skipped the first of two messages.
  const { withdrawn } = JSON.parse(mesh.ws.read('space.KEY/provider/withdrawn.json'));
  await mesh.expectLink(['pending']);
  expect(withdrawalFile({ root: mesh.ws.root, space: 'main' }).read().has(withdrawn[0])).toBe(true);
});

it('the backup of release 6f1a35e is restored, and its trees finish without a second payment', async () => {
  const mesh = new MeshSample('6f1a35e');
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.expireCredentials();
  await mesh.up();
  await expectAllData(mesh);
});

// The row has expired, so a broker would not return it.
it.each(['delivery', 'manager'])('the %s lease of release 6f1a35e is read with its version', (part) => {
  const { ws } = new MeshSample('6f1a35e').withWorkspace();
  const [block] = globSync(ws.file(`broker/store/jetstream/*/streams/KV_cotal_${part}_main/msgs/*.blk`));
  const [row] = /\{"holder"[^}]*"version"[^}]*\}/.exec(readFileSync(block, 'latin1'));
  expect(leaseRowSchema.parse(JSON.parse(row)).version).toBe('0.8.0');
});
