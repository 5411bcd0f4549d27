/** Direct posts while parts of the mesh are away or lost, and from an exported agent. */
import { expect, it, onTestFinished } from 'vitest';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';

const UP = 'cotal up --detach --durability relaxed --no-manager';

it('direct posts outlast outages, lost rows and a restore, and ask says in one line each that the mesh is away and back', async () => {
  const ws = new Workstation();
  onTestFinished(async () => void (await ws.dispose()));
  const sh = async (script: string): Promise<string> => {
    const { code, stdout, stderr } = await ws.shell(script);
    expect(code, `${script}\n${stdout}${stderr}`).toBe(0);
    return stdout + stderr;
  };
  await sh(`${UP} --port 0; cotal agent add alice --direct; cotal agent add bob --direct
    cotal post --to bob 'for the first bob' --as alice; cotal agent retire bob; cotal down delivery
    cotal agent add bob --direct; cotal agent export alice --out ../alice.creds`);
  expect(await sh('cotal post --to bob queued --as ../alice.creds')).toContain(
    'it is unknown whether an agent has to.bob',
  );
  expect(await sh('! cotal job any --to bob')).toContain('unknown: no delivery daemon answers');
  const [asking, astray] = ['bob', 'nobody'].map((to) =>
    ws.start(['ask', '--to', to, 'well?', '--as', 'alice', '--id', 'q']),
  );
  for (const each of [asking, astray]) await ws.said(each, 'waiting for a reply');
  await sh(UP);
  await ws.said(asking, 'is back');
  expect([(await astray.ended).code, astray.stderr()]).toEqual([
    69,
    expect.stringContaining('nobody does not have it'),
  ]);
  await sh('cotal inbox --as bob --no-confirm --wait 30s; cotal down');
  await until(() => asking.stderr().match(/still waiting/g).length === 2, asking.stderr);
  await sh(`rm -r $(find .cotal -type d -name 'KV_cotal_acl_main' -o -type d -name 'KV_cotal_members_main'); ${UP}`);
  await until(() => asking.stderr().match(/is back/g).length === 2, asking.stderr);
  await sh('cotal post to.bob yes --reply-to q --as bob');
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

  await sh(`cotal backup ../saved; cotal down; rm -r .cotal; cotal restore ../saved; ${UP} --port 0`);
  expect(await sh("cotal agent grant bob --read ''")).toContain('may read to.bob and post to to.*');
  await sh('cotal post --to bob last --as alice');
  for (const command of ['inbox --wait 30s', 'channel history to.bob']) {
    expect((await sh(`cotal ${command} --as bob`)).match(/(?<=bob: ).*/g)).toEqual(['queued', 'well?', 'last']);
  }
});
