/** The commands with which the guide begins, with a stand-in for Claude Code. */
import { expect, it, onTestFinished } from 'vitest';
import { blocksOf } from '../support/examples.ts';
import { install, STAND_IN, startLine } from '../support/sessions.ts';
import { Workstation } from '../support/workstation.ts';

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
  expect(stdout).toMatch(/^(woken by plane3: plane3: \d posts? (is|are) .*\n){2,}bob says THANKS\n/);
  bob.child.stdin.end();
  expect(await bob.ended).toMatchObject({ code: 0 });

  expect(await ws.shell('cotal inbox --as lead --no-confirm --json')).toMatchObject({ code: 0, stdout: '' });
  await ws.run(['down']);
  await ws.quiet();
});
