/** An operator finds stuck work. The tests share one mesh, whose clock is set 16 minutes ahead once the work is stuck. */

import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { readAddress, urlOf } from '../../src/inspector/address.ts';
import { agentCredsPath } from '../../src/services/local/keys/mint.ts';
import { CHROMIUM_MS, openChromium } from '../support/chromium.ts';
import { shiftedClock } from '../support/clock/shifted.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';

const WAIT_MS = 60_000;
const clock = shiftedClock(0, afterAll);
// The reused process inherits them.
for (const [name, value] of Object.entries(clock.env)) vi.stubEnv(name, value);
reuseProcess();
// The lease has to outlast the step of the clock.
const ws = new Workstation({
  ...clock.env,
  COTAL_DELIVERY_LEASE_TTL_MS: '3600000',
  COTAL_DELIVERY_LEASE_FENCE_MS: '3000000',
});
const place = { root: ws.root, space: 'main' };
const cotal = (line: string) => ws.run(line.split(' '), { cwd: ws.root });
const rows = async (line: string) =>
  (await cotal(`${line} --json`)).stdout.match(/.+/g)?.map((row) => JSON.parse(row)) ?? [];
const states = async () =>
  Object.fromEntries((await rows('pending')).map(({ member, verdict }) => [member.slice(6), verdict.state]));
const reaches = (wanted: object) =>
  vi.waitFor(async () => expect(await states()).toMatchObject(wanted), { timeout: WAIT_MS, interval: 1_000 });

const STUCK = [
  ['✗', 'poison', /^1 parked$/, 'cotal parked poison'],
  ['!', 'deaf', /^connected, but has confirmed nothing for \d\d min$/, 'cotal inbox --as deaf --no-confirm'],
  [
    '!',
    'killed',
    /^its last reader vanished during a run; 600 pending; the oldest is \d\d min old; start a worker or reader for this agent$/,
    'cotal pending killed',
  ],
  [
    '!',
    'frozen',
    /^no reader; a direct post has waited for \d\d min; for a program, start a worker or reader(; a person runs "cotal answer --as frozen[^"]*")?$/,
    'cotal job --to frozen',
  ],
  ['!', 'hung', /^running #1 for \d\d min( \("secret \\u001b\[31mnote"\))?; 2 queued$/, "cotal job '#1'"],
  ['!', 'builder', /^running #10 for \d\d min$/, "cotal job '#10'"],
  ['!', 'looping', /^running #612 for \d\d min( \("\w+"\))?$/, "cotal job '#612'"],
  ['!', 'parent', /^running #9 for \d\d min$/, "cotal job '#9'"],
  ['!', 'later', /^#613 is put off for \d+ \w+ more; first tried \d\d min ago$/, "cotal job '#613'"],
  ['!', 'ratelim', /^#5 is put off for \d\d min more; first tried \d\d min ago$/, "cotal job '#5'"],
].map(([mark, name, text, command]) => [mark, name, expect.stringMatching(text), command]);

let agents: ReturnType<typeof spawn>;
let early: string;

beforeAll(async () => {
  const up = await ws.run('up --detach --port 0 --durability relaxed --inspect --json'.split(' '));
  expect(up.code, up.stderr).toBe(0);
  for (const name of ['boss', 'hung', 'poison', 'ratelim', 'deaf', 'frozen', 'quick', 'parent', 'busy', 'intern']) {
    await cotal(`agent add ${name} --direct --read team.> --post team.>`);
  }
  await cotal('agent add builder --read team.>');
  await cotal('agent add killed --read team.> --post team.>');
  for (const name of ['steady', 'looping']) await cotal(`agent add ${name} --direct`);
  await cotal('join team.build --as builder');
  for (const name of ['busy', 'intern', 'killed']) await cotal(`join team.news --as ${name}`);
  for (const name of ['mailer', 'later', 'idle']) await cotal(`agent add ${name} --join team.mail`);
  vi.unstubAllEnvs();
  const idle = ws.start(['work', '--as', 'idle', '--', 'true'], { cwd: ws.root });
  await until(async () => (await rows('pending idle'))[0].readers === 1, idle.stderr, WAIT_MS);
  process.kill(idle.pid, 'SIGKILL');
  const program = join(import.meta.dirname, '../support/stuck-agents.ts');
  const args = [
    '--conditions=plane3-source',
    program,
    up.json().broker.url,
    dirname(agentCredsPath(place, 'local.boss')),
  ];
  agents = spawn(process.execPath, args, { env: { ...process.env, ...clock.env }, stdio: 'ignore' });
  await reaches({ poison: 'parked', deaf: 'connected', ratelim: 'working', busy: 'working', boss: 'away' });
  const frozen = ws.start(['work', '--as', 'frozen', '--', 'sh', '-c', 'sleep 1; kill -STOP $(cat pid)'], {
    cwd: ws.root,
  });
  writeFileSync(join(ws.root, 'pid'), String(frozen.pid));
  await until(() => /State:\s+T/.test(readFileSync(`/proc/${frozen.pid}/status`, 'utf8')), frozen.stderr, WAIT_MS);
  const killed = ws.start(['work', '--as', 'killed', '--', 'sleep', '600'], { cwd: ws.root });
  await reaches({ killed: 'working' });
  process.kill(killed.pid, 'SIGKILL');
  early = (await cotal('status')).stdout;
  clock.step(16 * 60);
  const long = { hung: 'long-run', builder: 'long-run', looping: 'long-run', parent: 'long-run' };
  await reaches({
    ...long,
    ratelim: 'put-off',
    frozen: 'unattended',
    killed: 'unattended',
    busy: 'working',
    steady: 'working',
    mailer: 'working',
    later: 'put-off',
    idle: 'away',
  });
}, 4 * WAIT_MS);

afterAll(async () => {
  agents?.kill('SIGKILL');
  await ws.dispose();
});

const verdictsIn = (text: string) =>
  [...text.matchAll(/^([✗!]) (\w+) +(.*?) {2,}(cotal .*)$/gm)].map((match) => match.slice(1));

it('status, doctor and pending name the same stuck agents, the worst first, and none that is away or busy', async () => {
  expect(verdictsIn(early)).toEqual(STUCK.slice(0, 1));
  const { code, stdout } = await cotal('status');
  expect([code, verdictsIn(stdout)]).toEqual([0, STUCK]);
  expect(stdout).toMatch(/^! agents +10 agents need a look$.*secret .*^ {2}intern +away; 600 pending$/ms);
  expect(stdout).toMatch(/^ {2}busy .*; the oldest is \d\d min old$/m);
  expect(stdout.match(/.*poison.*/g)).toHaveLength(1);
  expect(verdictsIn((await cotal('doctor')).stdout)).toEqual(STUCK);
  const pending = (await cotal('pending')).stdout.replace(/^local\.(\w+).*\n {2}(.)/gm, '$2 $1');
  expect(verdictsIn(pending)).toEqual(STUCK);
});

it(
  'the page counts the same agents, and a click shows the verdict and the command, but no text of a user',
  async ({ onTestFinished }) => {
    const browser = await openChromium();
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    const url = urlOf(readAddress({ ...place, what: 'delivery' }));
    await page.goto(url);
    expect(await page.textContent('#attention strong')).toBe('10 agents need a look');
    const shown = [];
    for (const name of (await page.locator('#members button').allInnerTexts()).slice(0, STUCK.length)) {
      await page.getByRole('button', { name }).click();
      const mark = (await page.locator('.opened .bad').count()) > 0 ? '✗' : '!';
      shown.push([mark, name, ...(await page.locator('.opened :is(.status, code)').allInnerTexts())]);
      if (name === 'frozen') await page.screenshot({ path: 'test-artifacts/stuck-unattended.png', fullPage: true });
    }
    const where = `--root ${ws.root} --space main`;
    const placed = STUCK.map((row) => row.with(-1, `${row.at(-1)} ${where}`));
    expect(shown).toEqual(placed.with(3, [...placed[3], `cotal answer --as frozen ${where}`]));
    const [, ...words] = shown[0].at(-1).split(' ');
    expect(await ws.run(words, { cwd: '/', env: { COTAL_ROOT: '' } })).toMatchObject({ code: 0 });
    expect(await (await fetch(`${url}members`)).text()).not.toContain('secret');
    expect(await (await fetch(`${url}members?search=intern`)).json()).toMatchObject({ needLook: 10, matching: 1 });
  },
  CHROMIUM_MS,
);

it.each(['doctor', 'pending', 'status'])(
  'for an unattended direct post, %s advises a command that lists the questions from any folder',
  async (command) => {
    const { stdout } = await ws.run([command, '--root', ws.root]);
    const [, advised] = /a person runs "cotal (.*?)"/.exec(stdout);
    const listed = await ws.run(advised.split(' '), { cwd: '/', env: { COTAL_ROOT: '' } });
    expect([listed.code, listed.stdout]).toEqual([0, expect.stringContaining('parent')]);
  },
);

it('warnings fail no check of doctor, and a parked post still does', async () => {
  const failing = async () => (await rows('doctor'))[0].facts.flatMap(({ name, ok }) => (ok === false ? name : []));
  expect(await failing()).toEqual(['delivery.parked']);
  expect((await cotal('parked poison')).stdout).toContain('secret error');
  expect((await cotal('parked poison --drop all')).code).toBe(0);
  expect(await failing()).toEqual([]);
});

it('pending names an agent’s running posts and the first queued one, and job --to lists its jobs, children too', async () => {
  expect((await cotal('pending --as hung')).stdout).toMatch(
    /^ {2}running #1 .*\n.*first queued post is #2 on to.hung/m,
  );
  expect(await rows('job --to frozen')).toMatchObject([{ from: 'local.boss', seq: 7 }, { from: 'local.parent' }]);
  expect((await cotal('job --to builder')).stdout).toMatch(/^#10 +id build .* running /);
  expect((await cotal('job #10')).stdout).toContain('cotal purge --channel team.build --sender local.boss --post 10');
  expect(await rows('job #8')).toMatchObject([{ to: 'quick', state: 'answered' }]);
  expect((await cotal('job #99999')).code).toBe(1);
});

it.each(['pending killed', 'pending --as local.killed'])(
  'cotal %s does not advise itself, except in JSON',
  async (line) => {
    expect((await cotal(line)).stdout).toMatch(/^ {2}! its last reader .*; start a worker or reader for this agent$/m);
    expect(await rows(line)).toMatchObject([{ verdict: { command: 'cotal pending killed' } }]);
  },
);

it('pending says without a warning that a worker vanished between two posts, and when', async () => {
  expect((await cotal('pending idle')).stdout).toMatch(
    /; no reader connected; its last reader vanished \d\d min ago\n/,
  );
  const [{ verdict, abandoned }] = await rows('pending idle');
  expect([verdict.level, abandoned]).toEqual(['fine', undefined]);
  expect(verdict.text).toMatch(/^away; its last reader vanished \d\d min ago; 1 pending$/);
  expect((await cotal('pending intern')).stdout).not.toContain('vanished');
});

it('job with the number of a channel’s post points to the command that lists all its members', async () => {
  const { code, stdout, stderr } = await ws.run(['job', '#610', '--root', ws.root]);
  expect([code, stdout.includes('intern'), stdout.includes('killed')]).toEqual([0, true, false]);
  expect(stderr).toContain('cotal pending --post 610 --root ');
  expect((await ws.shell(/cotal .*/.exec(stderr)[0], ws.folder)).stdout).toMatch(/intern.*killed/s);
  expect((await cotal('job #1')).stderr).toBe('');
});

it.each([
  ['pending hnug', 'rail.refused', 'Did you mean hung?'],
  ['job --to froze', 'rail.refused', 'Did you mean frozen?'],
  ['parked poisen', 'agent.no-credential', 'Did you mean poison?'],
  ['pending hung --as deaf', 'cli.usage', '--help'],
])('cotal %s is refused as %s', async (line, code, help) => {
  const error = { code, message: expect.not.stringContaining('rail.'), help: expect.stringContaining(help) };
  expect(await rows(line)).toEqual([{ error }]);
});

it('a number cancels nothing, and an id counts before a number', async () => {
  for (const line of ['1 --to hung --cancel', '#1 --to hung --as boss --cancel', '#1 --cancel', '#1 --retry']) {
    expect(await cotal(`job ${line}`)).toMatchObject({ code: 1, stderr: expect.stringContaining("cotal job '#1'") });
  }
  expect(await rows('job #1 --to hung')).toMatchObject([{ id: '#1', seq: null, state: 'gone' }]);
  await cotal('post --to intern hello --id #2 --as boss');
  expect(await rows('job #2')).toMatchObject([{ id: '#2', to: expect.stringContaining('intern') }]);
});

it.each(['hung', 'parent'])(
  'from another folder, the third command after status cancels the job of %s',
  async (name) => {
    const [, , , look] = verdictsIn((await ws.run(['status'])).stdout).find((cells) => cells[1] === name);
    const [, cancel] = /to cancel it: (.*)/.exec((await ws.shell(look, ws.folder)).stdout);
    expect(await ws.shell(cancel, ws.folder)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('was cancelled'),
    });
    await expect
      .poll(async () => (await states())[name], { timeout: WAIT_MS })
      .toBe(name === 'hung' ? 'working' : undefined);
  },
);

it('advice to start a part again mentions the inspector', async () => {
  expect((await cotal('doctor')).stderr).not.toContain('--inspect');
  process.kill(ws.recorded('delivery'), 'SIGKILL');
  await expect
    .poll(async () => (await cotal('doctor')).stderr, { timeout: WAIT_MS })
    .toMatch(/"cotal up.*--inspect again/s);
});
