/** What an operator sees in the inspector is true. The tests follow one mesh with a small store, in order, to its end. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../src/client/client.ts';
import { openManager } from '../../src/embedding/open-manager.ts';
import { CHROMIUM_MS, openChromium } from '../support/chromium.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';

reuseProcess();

const ARTIFACTS = fileURLToPath(new URL('../../test-artifacts', import.meta.url));
const WAIT_MS = 60_000;
const ws = new Workstation({}, { manager: true });
const errors: string[] = [];
let browser: Browser;
let context: BrowserContext;
let page: Page;
let daemon: string;
let manager: string;

async function cotal(line: string) {
  const ran = await ws.run(line.split(' '));
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran;
}
const addressOf = async (name: string) => (await cotal(`inspect ${name} --json`)).json<{ url: string }>().url;
const textOf = async (selector: string) => (await page.locator(selector).allInnerTexts()).join('\n');
const shows = (selector: string, text: RegExp) =>
  until(
    async () => text.test(await textOf(selector)),
    () => textOf(selector),
    WAIT_MS,
  );
const picture = (name: string) => page.screenshot({ path: join(ARTIFACTS, `operator-${name}.png`) });
const litStates = () => page.locator('#chart .node.lit > title').allTextContents();

async function open(url: string) {
  page = await context.newPage();
  page.setDefaultTimeout(WAIT_MS);
  page.on('pageerror', ({ message }) => errors.push(message));
  await page.goto(url);
  await shows('#process', /pid/);
}

beforeAll(async () => {
  browser = await openChromium();
  // All pages are tabs of one window, which an empty tab keeps open: a window costs four times as much as a tab.
  context = await browser.newContext({ viewport: { width: 1440, height: 900 } });
  await context.newPage();
  const up = await cotal('up --detach --port 0 --durability relaxed --max-store 2M --inspect --json');
  await cotal('agent add alice --post team.>');
  await cotal('agent add bob --read team.> --join team.pay');
  await cotal('agent add callum --read team.> --join team.ops');
  [daemon, manager] = [await addressOf('delivery'), await addressOf('manager')];
  const { url } = up.json().broker;
  await cotal(`agent export alice --out ${join(ws.folder, 'alice.creds')}`);
  const alice = await connectAgent({ url, creds: readFileSync(join(ws.folder, 'alice.creds'), 'utf8') });
  for (let n = 0; n < 300; n++) await alice.post({ channel: 'team.pay', text: 'hello' });
  await alice.close();
  await until(async () => (await (await fetch(`${daemon}overview`)).json()).posts === 300, 'the fan-out', WAIT_MS);
}, CHROMIUM_MS);
afterEach(() => page?.close());
afterAll(async () => {
  await browser?.close();
  await ws.dispose();
  expect(errors).toEqual([]);
});

it('a page that is opened after a burst of posts shows the present state of each actor', async () => {
  const present = new Map<string, string>();
  let [newest, last] = [0, Number.POSITIVE_INFINITY];
  await open(`${daemon}#hand-off`);
  page.on('websocket', (socket) =>
    socket.on('framereceived', ({ payload }) => {
      for (const frame of JSON.parse(String(payload))) {
        const { kind, seq = 0, session, states } = frame.plane3 ?? {};
        if (frame.type === '@plane3.hello') last = frame.last;
        if (states && (kind === 'lives' || seq > last)) present.set(session, states.join(' ∥ '));
        newest = Math.max(newest, seq);
      }
    }),
  );
  await page.reload();
  await until(() => newest >= last, 'the earlier steps', WAIT_MS);
  await shows('#steps', /Copies\.Storing/);
  const wrongStates = async () => {
    const shown = await page
      .locator('#tree button:not(.ended):has(.state)')
      .evaluateAll((rows) => rows.map((row) => [row.dataset.session, row.querySelector('.state').textContent]));
    expect(shown.length).toBeGreaterThan(5);
    return shown.filter(([session, state]) => present.get(session) !== state);
  };
  await expect.poll(wrongStates, { timeout: WAIT_MS }).toEqual([]);
  await expect.poll(() => textOf('#standing'), { timeout: WAIT_MS }).toContain('Copies.Idle');
  await picture('1-present');
});

it('going back in time shows a state that dropped steps hide as unknown, and not as that of the last kept step', async () => {
  await open(`${daemon}#fanout`);
  await shows('#steps', /fanout/);
  const isUnknown = async () => {
    await page.keyboard.press('ArrowLeft');
    return (await textOf('#tree [data-actor="hand-off"] .state')) === 'state unknown';
  };
  await until(isUnknown, () => textOf('#tree'), WAIT_MS);
  await page.click('#tree [data-actor="hand-off"]');
  await shows('#standing', /^State unknown/);
  await expect.poll(litStates, { timeout: WAIT_MS }).toEqual([]);
  await picture('12-unknown');
});

it('the tab Machines leads back to the daemon’s chart after another actor was selected', async () => {
  await open(`${daemon}#daemon`);
  await page.click('#tree [data-actor="lease"]');
  await shows('#title', /^lease$/);
  await page.click('#machines-tab');
  await shows('#title', /^daemon$/);
});

it('a paused view keeps what it shows, although the steps before it were dropped', async () => {
  await open(`${daemon}#hand-off`);
  await shows('#steps', /Copies\.Storing/);
  await shows('#standing', /Copies\.Idle/);
  await page.click('#pause');
  const view = () => Promise.all([...['#when', '#standing', '#context', '#tree'].map(textOf), litStates()]);
  await expect.poll(litStates, { timeout: WAIT_MS }).not.toEqual([]);
  const paused = await view();
  await cotal('post team.ops later --as alice');
  const moment = Number(await page.inputValue('#slider'));
  await until(async () => Number(await page.getAttribute('#slider', 'max')) > moment, 'no later step', WAIT_MS);
  await picture('9-paused');
  expect(await view()).toEqual(paused);
});

it('with Shift, the arrow keys go to the nearest change of state, and the page says so', async () => {
  for (const name of ['one', 'two', 'three']) await cotal(`agent add ${name} --join team.new`);
  await open(`${daemon}#daemon`);
  await shows('#steps', /Serving/);
  const states = () => textOf('#steps tr[aria-current=true] td:last-child');
  await page.keyboard.press('ArrowLeft');
  expect(await states()).toMatch(/^[^→]+$/);
  await page.keyboard.press('Shift+ArrowLeft');
  const [last, when] = [await states(), await textOf('#when')];
  expect(last).toContain('→');
  await picture('11-shift');
  await page.keyboard.press('Shift+ArrowLeft');
  expect(await states()).toContain(`→ ${last.split(' → ')[0]}`);
  await page.keyboard.press('Shift+ArrowRight');
  expect(await textOf('#when')).toBe(when);
  expect(await textOf('#keys')).toContain('Shift');
});

it('a page that is opened after a burst of posts says that steps were dropped', async () => {
  await open(`${daemon}#fanout`);
  await shows('#dropped:visible', /^[1-9]\d* records dropped$/);
  await shows('#steps', /fanout/);
  await picture('2-dropped');
});

it('the filter finds an actor below an ended one, and the tree shows that the ended one has children', async () => {
  await open(manager);
  await shows('#tree [data-actor=storeProof] .badge', /^\+1$/);
  await picture('3-folded');
  for (const words of ['rail-wait', 'rail wait']) {
    await page.fill('#filter', words);
    await page.locator('#tree [data-actor=storeProof] + ul [title*="machine rail-wait"]').waitFor();
  }
  await picture('3-filter');
});

it('the page says that no actor matches a filter, and keeps the tree only if steps match', async () => {
  await open(manager);
  await shows('#tree', /storeProof/);
  const seenWith = async (words: string) => {
    await page.fill('#filter', words);
    return [await page.getByText('No actor matches').isVisible(), await page.locator('#tree').isVisible()];
  };
  expect(await seenWith('no such thing')).toEqual([true, false]);
  await picture('3-unmatched');
  expect(await seenWith('rail.answered')).toEqual([true, true]);
  await picture('3-events');
  expect(await seenWith('rail-wait')).toEqual([false, true]);
  expect(await seenWith('')).toEqual([false, true]);
});

it('a store that takes only small posts is described in the words of status', async () => {
  const { stdout } = await ws.run(['status']);
  const [, size] = /posts above ([\d.]+ \w+) are refused/.exec(stdout) ?? expect.unreachable(stdout);
  await open(daemon);
  await shows('#room-status', /stored/);
  await picture('4-store');
  expect(await textOf('#verdict h1')).toMatch(new RegExp(`^Posts above [\\d.]+ ${size.split(' ')[1]} are refused$`));
  expect(await textOf('#verdict p')).toContain('--max-store');
});

it('the manager gives no verdict on delivery', async () => {
  await open(`${manager}#overview`);
  await picture('5-manager');
  expect(await page.isVisible('#verdict')).toBe(false);
  await shows('#title', /^manager$/);
});

it('the search of members goes by what the page shows, by a full name, and by #channel', async () => {
  await open(daemon);
  const found = async (search: string) => {
    const { members } = await (await fetch(`${daemon}members?${new URLSearchParams({ search })}`)).json();
    return members.map(({ member }) => member.split('.')[1]).join();
  };
  const searches = { cal: 'callum', '#team.pay': 'bob', 'local.bob': 'bob', local: '', '#bob': '', OPS: 'callum' };
  for (const [search, names] of Object.entries(searches)) expect(await found(search), search).toBe(names);
  for (const search of ['cal', '#team.pay']) {
    await page.fill('#search', search);
    await shows('#members button', new RegExp(`^${searches[search]}$`));
  }
  await picture('7-search');
});

it('a focused control keeps its keys, the browser keeps Alt+←, and elsewhere Space pauses', async () => {
  await open(`${daemon}#daemon`);
  await shows('#steps', /Serving/);
  await page.press('#ignored', 'Space');
  expect([await page.isChecked('#ignored'), await textOf('#pause')]).toEqual([true, 'Pause']);
  await picture('8-keys');
  await page.press('#tree [data-actor=lease]', 'Space');
  expect([await textOf('#title'), await textOf('#pause')]).toEqual(['lease', 'Pause']);
  // Playwright's keys trigger no shortcut of the browser, so this checks that the page leaves the key alone.
  await page.evaluate("addEventListener('keydown', (event) => { window.isSwallowed = event.defaultPrevented; })");
  await page.keyboard.press('Alt+ArrowLeft');
  expect([await page.evaluate('isSwallowed'), await textOf('#pause')]).toEqual([false, 'Pause']);
  await page.click('#title');
  await page.keyboard.press('Space');
  expect(await textOf('#pause')).toBe('Paused');
});

it('a healthy standby says that it stands by', async () => {
  const standby = ws.start(['deliver', '--standby', '--inspect']);
  onTestFinished(async () => {
    standby.kill('SIGTERM');
    await standby.ended;
  });
  const other = async () => [await addressOf('delivery')].find((url) => url !== daemon);
  await open(await until(other, 'the address of the standby', WAIT_MS));
  await shows('#lease-status', /held by another daemon/);
  await shows('#verdict .good', /^Standing by$/);
  await picture('5-standby');
});

it('an embedded daemon stands by, with its own lease, while the manager beside it serves', async () => {
  await cotal('down manager');
  const host = await openManager({ root: ws.root, daemon: true, inspectorPort: 0, signals: false });
  onTestFinished(() => host.stop());
  const other = async () => [await addressOf('delivery')].find((url) => url !== daemon);
  await open(`${await until(other, 'the address of the program', WAIT_MS)}#manager`);
  await shows('#standing', /Serving/);
  await page.click('#overview-tab');
  await shows('#lease-status', /held by another daemon/);
  expect(await textOf('#verdict h1')).toBe('Standing by');
  await page.click('#lease-status');
  await shows('#standing', /^Waiting$/);
});

it('after the daemon has stopped, its chart shows the end, another chart says why it is missing, and no reason is false', async () => {
  await open(daemon);
  await shows('#link', /^live$/);
  await page.evaluate(`window.said = [];
    const link = document.querySelector('#link');
    new MutationObserver(() => said.push(link.textContent)).observe(link, { childList: true });`);
  await cotal('down delivery');
  await shows('#link', /has gone/);
  expect(await page.evaluate('said.join()')).not.toContain('8 pages');
  await page.click('#machines-tab');
  await expect.poll(litStates, { timeout: WAIT_MS }).toEqual(['Stopped']);
  await picture('6-ended');
  await page.evaluate("location.hash = 'lease'");
  await shows('#chart', /cannot be loaded, because the process has gone/);
  const offCenter = async () => {
    const [note, frame] = await Promise.all(['#chart p', '#viewport'].map((each) => page.locator(each).boundingBox()));
    return Math.abs(note.y + note.height / 2 - (frame.y + frame.height / 2));
  };
  await expect.poll(offCenter, { timeout: WAIT_MS }).toBeLessThan(10);
  await picture('6-missing');
});

it('a page that is cut off names cotal inspect in each view, and says so if another process refuses its address', async () => {
  const start = async (port) =>
    expect((await cotal(`up --detach --inspect ${port}`)).stdout).toContain('"cotal inspect');
  await start(new URL(daemon).port);
  await open(`${await addressOf('delivery')}#daemon`);
  await shows('#link', /^live$/);
  expect(await page.isVisible('#again')).toBe(false);
  await cotal('down delivery');
  await shows('#again:visible', /cotal inspect/);
  await picture('10-gone');
  await start(new URL(daemon).port);
  await shows('#link', /no longer valid, as after a restart/);
  await picture('10-refused');
  await page.click('#overview-tab');
  await shows('#verdict h1', /no longer valid/);
  await picture('10-overview');
  const [, ...words] = (await textOf('#again:visible code')).split(' ');
  expect((await ws.run([...words, '--json'], { cwd: '/', env: { COTAL_ROOT: '' } })).json().url).toBe(
    await addressOf('delivery'),
  );
});

it('cotal up --inspect accepts a daemon that already has an inspector on some port', async () => {
  expect((await cotal('up --detach --inspect')).stderr).not.toContain('was already running');
});

it('after a restart of the manager, the command on its page prints the manager’s address', async () => {
  await open(await addressOf('manager'));
  await cotal('down manager');
  await cotal('up --detach --inspect');
  const [, ...words] = (await page.locator('#again:visible code').innerText()).split(' ');
  await picture('13-manager');
  expect((await ws.run([...words, '--json'])).json()).toMatchObject({ process: 'manager' });
});
