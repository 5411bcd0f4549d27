/** What release 0ad03b1 stored: found mentions, a question's mark, a worker's reply, a restore's mark, and an outcome that was not kept. */
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

/** Works on all that is pending, and returns the ids of the posts that were run. */
function runsOf(mesh: MeshSample, name: string, rules): Promise<string[]> {
  return mesh.as(name, async (agent) => {
    const runs = [];
    const { pending } = await agent.pendingCount();
    await agent.work(({ message }) => void runs.push(message.id), { ...rules, limit: pending });
    return runs;
  });
}

/** Dana has posted `named` (@erin), `word` (@dataclass) and `asked` (from erin). Erin has answered the first. */
async function expectTalk(mesh: MeshSample): Promise<void> {
  const addressed = async (name) =>
    (await mesh.as(name, (agent) => agent.addressed())).items.map(({ msg }) => textOf(msg));
  expect(await addressed('dana')).toEqual(['fine']);
  expect(await addressed('erin')).toEqual(['ready?']);
  expect(await runsOf(mesh, 'erin', { addressed: true })).toEqual(['asked']);
  expect(await runsOf(mesh, 'fred', { onlyMine: true })).toEqual(['word', 'asked']);
}

/** The planner was killed after its child's reply, for which the store had no room beside the history. */
async function expectCrawlToFinish(mesh: MeshSample): Promise<void> {
  expect((await mesh.ws.run(['job', 'crawl'])).stdout).toContain('too little room for its large outcomes');
  const crawl = async ({ ask }) => `${textOf(await ask({ to: 'fetcher', text: 'page' })).length} bytes`;
  await mesh.as('planner', (planner) => planner.work(crawl, { limit: 1 }));
  expect(await mesh.inbox('asker')).toEqual(['3000 bytes']);
}

async function expectAllData(mesh: MeshSample): Promise<void> {
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending();
  await expectTalk(mesh);
  await expectCrawlToFinish(mesh);
  await mesh.expectDelivering();
}

it('the restored workspace of release 0ad03b1 starts, and each worker runs what it ran then', async () => {
  await expectAllData(new MeshSample('0ad03b1', { manager: true }).withWorkspace());
});

it('the backup of release 0ad03b1 is restored, and each worker runs what it ran then', async () => {
  const mesh = new MeshSample('0ad03b1');
  await mesh.cotal('restore mesh.backup');
  await expectAllData(mesh);
});
