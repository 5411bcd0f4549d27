/** The kept outcomes of one job leave a small store room for other work. */
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { echo, hasPending, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();
const mesh = new RunningMesh(['--history', '2', '--max-store', '16M'], {}, { manager: true });
const { ws } = mesh;
const { team, tree } = teamsOn(mesh);
const UNKEPT = 'the store has too little room for its large outcomes';

it('a job fetches 20 MB through a store of 16 MiB; log, tree and doctor say what is not kept, and which cancel frees the rest', async () => {
  const [user, crawler, fetcher, approver] = await team('user', 'crawler', 'fetcher', 'approver');
  fetcher.serve((job) => (textOf(job.message).startsWith('page') ? 'x'.repeat(500_000) : echo(job)));
  crawler.serve(async ({ ask }) => {
    for (let page = 0; page < 40; page++) await ask({ to: fetcher.name, text: `page ${page}` });
    await ask({ to: fetcher.name, text: 'small' });
    await ask({ to: approver.name, text: 'done?' });
  });
  await user.post({ to: crawler.name, id: 'crawl', text: 'go' });
  await until(
    async () => crawler.outcomes.length > 0 || (await approver.pendingCount()).pending === 1,
    () => fetcher.runs,
    180_000,
  );
  expect([crawler.outcomes, fetcher.runs.length]).toEqual([[], 41]);
  expect(textOf(await user.ask({ to: fetcher.name, text: 'other' }))).toBe('re other');
  expect(ws.read('delivery.KEY.log')).toContain(UNKEPT);

  const outcomes = async () => (await ws.run(['purge', '--sender', fetcher.name, '--json'])).json().outcomes;
  const kept = await outcomes();
  expect(kept).toSatisfy((count) => count > 5 && count < 30);
  const small = (await crawler.history(`to.${crawler.name}`, { limit: 1 })).items[0];
  const { outcomes: ofSmall } = (await ws.run(['purge', '--post', `${small.seq}`, '--json'])).json();
  expect([textOf(small.msg), ofSmall]).toEqual(['re small', 1]);

  await ws.run(['down', 'delivery']);
  expect(await ws.run(['up', '--detach', '--max-store', '10M'])).toMatchObject({ code: 0 });
  expect(await outcomes()).toBe(kept);
  expect((await tree('crawl')).text).toContain(`├─ ! ${UNKEPT}`);
  const { stdout } = await ws.run(['doctor']);
  const request = `id crawl of ${user.principal} to ${crawler.name} holds [\\d.]+ MiB; ${UNKEPT}.*\n +to cancel it: (.*)`;
  expect(stdout).toMatch(new RegExp(`✗ delivery.outcomes .*\n +${request}`));
  const [, cancel] = new RegExp(`✗ store.space .*\n.*would run again:\n +${request}`).exec(stdout);
  expect(await ws.run(cancel.split(' ').slice(1))).toMatchObject({ code: 0 });
  await hasPending(crawler, 0);
  expect((await ws.run(['doctor'])).stdout).toContain('✓ delivery.outcomes');
});
