/** Direct posts while parts of the mesh are away or lost, and from an exported agent. */
import { globSync, rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { commandLinesIn } from '../../support/command-lines.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

it('direct posts outlast outages, lost rows and a restore, and ask says in one line each that the mesh is away and back', async () => {
  const ws = new Workstation();
  onTestFinished(async () => void (await ws.dispose()));
  const run = commandLinesIn(ws);
  const cotal = async (line: string): Promise<string> => {
    const { code, output } = await run(line);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  };
  const up = async (...more: string[]) =>
    expect(await ws.run(['up', '--detach', '--durability', 'relaxed', ...more])).toMatchObject({ code: 0 });
  await up('--port', '0');
  for (const name of ['alice', 'bob']) await cotal(`agent add ${name} --direct`);
  await cotal('post --to bob for-the-first-bob --as alice');
  await cotal('agent retire bob');
  await cotal('down delivery');
  await cotal('agent add bob --direct');
  await cotal('agent export alice --out ../alice.creds');
  expect(await cotal('post --to bob queued --as ../alice.creds')).toContain(
    'it is unknown whether an agent has to.bob',
  );
  expect(await run('job any --to bob')).toEqual({
    code: 1,
    output: expect.stringContaining('unknown: no delivery daemon answers'),
  });
  const [asking, astray] = ['bob', 'nobody'].map((to) =>
    ws.start(['ask', '--to', to, 'well?', '--as', 'alice', '--id', 'q']),
  );
  for (const each of [asking, astray]) await ws.said(each, 'waiting for a reply');
  await up();
  await ws.said(asking, 'is back');
  expect([(await astray.ended).code, astray.stderr()]).toEqual([
    69,
    expect.stringContaining('nobody does not have it'),
  ]);
  await cotal('inbox --as bob --no-confirm --wait 30s');
  await cotal('down');
  await until(() => asking.stderr().match(/still waiting/g).length === 2, asking.stderr);
  const rows = globSync(ws.file('broker/store/**/KV_cotal_{acl,members}_main'));
  expect(rows).toHaveLength(2);
  for (const folder of rows) rmSync(folder, { recursive: true });
  await up();
  await until(() => asking.stderr().match(/is back/g).length === 2, asking.stderr);
  await cotal('post to.bob yes --reply-to q --as bob');
  expect([(await asking.ended).code, asking.stdout()]).toEqual([0, 'yes\n']);
  // That line comes only if a daemon has run for long enough to know.
  expect(
    asking
      .stderr()
      .replace(/^! no reader.*\n/m, '')
      .split('\n'),
  ).toEqual([
    '! no delivery daemon answers; still waiting',
    '• asked as q; waiting for a reply',
    '• the mesh is back',
    // The daemon stops before the broker.
    expect.stringMatching(/^! (the mesh does not answer|no delivery daemon answers); still waiting$/),
    '• the mesh is back',
    '• local.bob answered',
    '',
  ]);

  await cotal('backup ../saved');
  await cotal('down');
  rmSync(ws.file(''), { recursive: true });
  await cotal('restore ../saved');
  await up('--port', '0');
  expect((await ws.run(['agent', 'grant', 'bob', '--read', ''])).stdout).toContain('may read to.bob and post to to.*');
  await cotal('post --to bob last --as alice');
  for (const command of ['inbox --confirm --wait 30s', 'channel history to.bob']) {
    expect((await cotal(`${command} --as bob`)).match(/(?<=bob: ).*/g)).toEqual(['queued', 'well?', 'last']);
  }
});
