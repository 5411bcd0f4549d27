/** The commands with which the guide begins, and the work that follows, with a stand-in for Claude Code. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { blocksOf } from '../../support/examples.ts';
import { install, manualSession, STAND_IN, startLine } from '../../support/sessions.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

it('two open sessions get what is for them: a post from before their start, and each other’s questions', async () => {
  const ws = new Workstation();
  onTestFinished(async () => void (await ws.dispose()));
  install(ws, 'claude', STAND_IN);
  const [block, watching] = blocksOf('docs/team.md', 'sh');
  const lines = block.replace('cotal up', 'cotal up --port 0').trim().split('\n');
  const early = 'cotal post --to lead early --id early --as bob';
  expect(await ws.shell([...lines.slice(0, 3), early].join('\n'))).toMatchObject({ code: 0 });

  const lead = startLine(ws, lines[3]);
  expect(await ws.shell('cotal ask --to lead --id early --as bob --wait 3m')).toMatchObject({ stdout: 'EARLY\n' });
  const bob = startLine(ws, lines[4]);
  bob.child.stdin.write('lead: review this\n');
  await bob.printed('lead says REVIEW THIS');
  const [add, chimeIn, watch] = watching.trim().split('\n');
  const watcher = startLine(ws, watch);
  await watcher.printed('local.lead → bob');
  expect(await ws.shell(`${add}\n${chimeIn}`)).toMatchObject({ code: 0 });
  await watcher.printed('LEAVE THE TESTS AS THEY ARE');
  watcher.child.kill();
  await watcher.ended;
  lead.child.stdin.end('bob: thanks\n');
  const { code, stdout, stderr } = await lead.ended;
  expect(code, stderr).toBe(0);
  expect(stderr).toMatch(/listening for posts to local\.lead\n.*Claude Code is woken/);
  expect(stderr).not.toContain('could not be woken');
  expect(stdout).toMatch(/^(woken by plane3: plane3: \d posts? (is|are) .*\n){2,}bob says THANKS\n/);
  bob.child.stdin.end();
  expect(await bob.ended).toMatchObject({ code: 0 });

  expect(await ws.shell('cotal inbox --as lead --no-confirm --json')).toMatchObject({ code: 0, stdout: '' });
  await ws.run(['down']);
  await ws.quiet();
});

it('a session is reminded of no work that it does or that a person has stopped, is told of a cancel, and leaves no asker waiting', async () => {
  const ws = new Workstation();
  onTestFinished(async () => void (await ws.dispose()));
  install(ws, 'claude', STAND_IN);
  const setUp = 'cotal up --detach --port 0; for name in lead cy; do cotal agent add $name --direct; done';
  expect(await ws.shell(`${setUp}; cotal agent export lead`)).toMatchObject({ code: 0 });
  const lead = await connectAgent({ creds: readFileSync(join(ws.root, 'lead.creds')) });
  onTestFinished(() => lead.close());
  const cy = manualSession(ws, 'cy');
  const job = (id) => lead.job({ to: 'cy', id });
  const noticeOf = (id) => lead.post({ to: 'cy', id, text: id }).then(cy.nextNotice);
  const fetch = async (input) => (await cy.does('call', 'inbox', input)).posts.map(({ id }) => id);
  /** The notice of a further post shows whether the fetched ones count. */
  const interject = async (id) => {
    const notice = await noticeOf(id);
    expect(await fetch({ addressed: true })).toEqual([id]);
    await cy.does('call', 'confirm', { receipts: [id] });
    return notice;
  };
  const ALONE = 'plane3: 1 post is for you. Call the tool inbox with addressed.';
  const REMINDING = /^plane3: 1 post is for you, and 1 post is still unconfirmed/;
  const CANCELLED = 'plane3: 1 job that you have fetched was cancelled. Call the tool inbox with addressed.';

  expect([await noticeOf('long'), await fetch({ addressed: true })]).toEqual([ALONE, ['long']]);
  expect(await interject('in-turn')).toBe(ALONE);
  await cy.does('end', 'StopFailure');
  expect(await interject('after-failure')).toMatch(REMINDING);
  for (const release of [['prompt', 'go on'], ['clear']]) {
    await cy.does('escape');
    expect(await interject(`after-esc-${release[0]}`)).toBe(ALONE);
    await cy.does('end');
    expect(await interject(`after-turn-${release[0]}`)).toBe(ALONE);
    await cy.does('escape');
    await cy.does(...release);
    await cy.does('end');
    expect(await interject(`after-${release[0]}`)).toMatch(REMINDING);
  }

  await lead.cancel({ to: 'cy', id: 'long' });
  expect(await cy.nextNotice()).toBe(CANCELLED);
  expect(await cy.does('call', 'inbox', { addressed: true })).toMatchObject({ cancelled: [{ id: 'long' }] });
  expect([await noticeOf('plain'), await fetch({})]).toEqual([ALONE, ['plain']]);
  await until(async () => (await job('plain')).state === 'running', 'the job is held');
  await lead.cancel({ to: 'cy', id: 'plain' });
  expect(await cy.nextNotice()).toBe(CANCELLED);
  expect(await noticeOf('unfetched')).toBe(ALONE);
  expect(await job('unfetched')).toEqual(expect.not.objectContaining({ unwakeable: true }));
  await lead.cancel({ to: 'cy', id: 'unfetched' });
  expect(await interject('last')).toBe(ALONE);

  const declined = lead.ask({ to: 'cy', id: 'declined', text: 'well?' }).catch((error) => error.facts.outcome);
  await cy.nextNotice();
  const crossed = await cy.does('call', 'ask', { to: 'lead', text: 'and you?' });
  expect(crossed).toMatchObject({ outcome: 'waiting', note: expect.stringContaining('Call inbox') });
  expect(await fetch({ addressed: true })).toEqual(['declined']);
  const confirm = () => cy.does('call', 'confirm', { receipts: ['declined'] });
  expect([await confirm(), await confirm()]).toMatchObject([{ unconfirmed: 1 }, { unconfirmed: 0 }]);
  expect(await declined).toBe('no-reply');

  await cy.does('stopMonitor');
  await lead.post({ to: 'cy', id: 'unheard', text: 'anybody?' });
  await until(async () => (await job('unheard')).unwakeable, 'the job says that nothing wakes cy');
  await until(
    async () => /\bcy (\(|.*\s+listening, but )cannot be woken/.test((await ws.run(['status'])).stdout),
    'so does status',
  );
  cy.child.stdin.end();
  expect((await cy.ended).stderr).toContain('could not be woken: its monitor "plane3 posts" was stopped');
});
