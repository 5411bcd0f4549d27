/** Commands whose every step meets an election. The tests build on each other. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { startElecting } from '../../support/electing.ts';
import { startNodes } from '../../support/nodes.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

const LONG = { timeout: 300_000 };
const ws = new Workstation();
let proxy: Awaited<ReturnType<typeof startElecting>>;

beforeAll(async () => {
  const [node] = await startNodes(ws, ['--durability', 'relaxed'], 1);
  proxy = await startElecting(Number(new URL(node.url).port), ['up', 'cotal', 'backup', 'manager']);
}, LONG.timeout);
afterAll(async () => {
  await ws.dispose();
  proxy?.close();
});

async function cotal(line) {
  const ran = await ws.run(line.split(' '));
  expect(ran.code, `${line}\n${ran.stdout}${ran.stderr}`).toBe(0);
  return ran.stdout + ran.stderr;
}
async function troubled(line) {
  const before = proxy.refused.length;
  const said = await cotal(line);
  expect(proxy.refused.length, `${line} met no election`).toBeGreaterThan(before);
  return said;
}

it('cotal up creates a store during elections', LONG, async () => {
  expect(await troubled(`up --detach --server ${proxy.url}`)).toContain('is up');
  expect(proxy.refused).toContain('$JS.API.STREAM.CREATE.KV_cotal_presence_main');
});

it('agents and channels are changed during elections', LONG, async () => {
  await troubled('agent add alice --read team --post team');
  await troubled('agent grant alice --read team --read news');
  await troubled('agent rotate alice');
  await troubled('channel set team --class durable');
  expect(await troubled('agent list')).toMatch(/alice.*active.*news/);
});

it('cotal up checks and updates a store during elections', LONG, async () => {
  const said = await troubled('up --detach --history 5000');
  expect(said).not.toMatch(/unknown|was not set/);
  expect(proxy.refused).toContain('$JS.API.STREAM.UPDATE.CHAT_main');
});

it('posts are counted, saved and purged, and an agent is retired, during elections', LONG, async () => {
  proxy.isOn = false;
  await cotal('post team hello --as alice');
  proxy.isOn = true;
  expect(await troubled('usage')).toContain('alice');
  await troubled('backup main.backup');
  await troubled('purge --sender alice --yes');
  await troubled('agent retire alice');
  proxy.isOn = false;
  expect(await cotal('usage')).not.toContain('alice');
  expect(await cotal('agent list')).not.toMatch(/alice.*active/);
});

it('cotal purge does not wait for a daemon that holds no lease', LONG, async () => {
  await cotal('down delivery');
  const ran = await ws.run(['purge', '--channel', 'team', '--yes']);
  expect(ran.code).not.toBe(0);
  expect(ran.stderr).toContain('none holds the lease');
});
