/** What release edc5776 stored: kept outcomes, a parked post with a silent child, replies on a channel, and steps that were cut off. */
import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { readAccountJwt } from '../../src/services/local/keys/account-jwt.ts';
import { meshKeys } from '../../src/services/local/keys/auth-store.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

/** The handler that had begun both orders. The payer's replies have left the history. The approver printed nothing for order-9. */
async function plan({ message, ask }) {
  const order = textOf(message);
  const paid = await ask({ to: 'payer', id: 'pay', text: `refund ${order}` });
  return [paid, await ask({ to: 'approver', text: `close ${order}` })].map(textOf).join('\n');
}

async function expectOrdersToFinish(mesh: MeshSample): Promise<void> {
  const { children } = mesh.expected;
  const silent = children['order-9'][1];
  const retried = await mesh.cotal('job order-9 --retry --json');
  expect(retried.json()).toMatchObject({ outcome: 'retried', askedAnew: [{ to: 'approver', id: silent }] });

  const runs = [];
  const answer = ({ message }) => {
    runs.push(message.id);
    return 'done today';
  };
  const finished = new AbortController();
  const specialists = ['payer', 'approver'].map((name) =>
    mesh.as(name, (agent) => agent.work(answer, { signal: finished.signal })),
  );
  await mesh.as('planner', (planner) => planner.work(plan, { limit: 2 }));
  finished.abort();
  await Promise.all(specialists);
  expect(runs.sort()).toEqual([children['order-10'][1], `${silent}-2`].sort());
  expect((await mesh.inbox('asker')).sort()).toEqual(['paid 10\ndone today', 'paid 9\ndone today']);
}

/** The reviewer was killed between its reply to review-2 and the confirmation. Returns the posts that it runs now. */
async function finishReview(mesh: MeshSample): Promise<string[]> {
  const runs = [];
  const review = ({ message }) => {
    runs.push(message.id);
    return 'fine today';
  };
  await mesh.as('reviewer', async (reviewer) => {
    await reviewer.work(review, { limit: 1 });
    expect((await reviewer.pendingCount()).pending).toBe(0);
    const { items } = await reviewer.history('team.review');
    expect(items.flatMap(({ msg }) => (msg.replyTo ? msg.id : [])).slice(0, 2)).toEqual(mesh.expected.replies);
  });
  return runs;
}

async function expectAllData(mesh: MeshSample): Promise<void> {
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  await expectOrdersToFinish(mesh);
  await mesh.expectDelivering();
}

it('the workspace of release edc5776 starts, and no payment or review is run again', async () => {
  const mesh = new MeshSample('edc5776', { manager: true }).withWorkspace();
  await mesh.expireCredentials();
  await mesh.up();
  await expectAllData(mesh);
  expect(await finishReview(mesh)).toEqual([]);

  const notes = () => globSync(mesh.ws.file('space.KEY/adding/*'));
  const { lifecycleUid } = JSON.parse(readFileSync(notes()[0], 'utf8'));
  await mesh.cotal('agent add newcomer --read team.>');
  expect(await mesh.as('newcomer', async ({ member }) => member.uid)).toBe(lifecycleUid);
  expect(notes()).toEqual([]);

  // The link was killed between the entry of this message and its mark.
  await mesh.expectLink(['pending']);
});

it('the backup of release edc5776 is restored, and no payment is run again', async () => {
  const mesh = new MeshSample('edc5776');
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.expireCredentials();
  await mesh.up();
  await expectAllData(mesh);
  await finishReview(mesh);
});

it('the limit of connections is read from an account that release edc5776 has signed', async () => {
  const { ws, expected } = new MeshSample('edc5776').withWorkspace();
  const { operator, space } = await meshKeys({ root: ws.root, space: 'main', create: false });
  expect(readAccountJwt(space.accountJwt, operator.operator).connectionLimit).toBe(expected.conn);
});
