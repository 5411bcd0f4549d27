/** The inspector as a person has it: a mesh that was started with --inspect, its page in a real Chromium. */
import { readdirSync, readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { readAddress, urlOf } from '../../src/inspector/address.ts';
import { watchProcess } from '../../src/inspector/watch.ts';
import { TcpProxy } from '../../src/torture/proxy.ts';
import { CHROMIUM_MS, openChromium } from '../support/chromium.ts';
import { startInProcess, TestJournal } from '../support/delivery/daemon.ts';
import { servingManager } from '../support/manager/serving.ts';
import { startMesh } from '../support/mesh.ts';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';

const ARTIFACTS = fileURLToPath(new URL('../../test-artifacts', import.meta.url));
/** The broker may be away for as long as a loaded machine needs to start another one. */
const PATIENT = { COTAL_DELIVERY_BROKER_GONE_MS: '120000', COTAL_DELIVERY_BROKER_GONE_BACKSTOP_MS: '240000' };
const WAIT_MS = 90_000;

let browser: Browser;
let workstation: Workstation;
let page: Page;
/** Everything that came over the socket, and where the page asked. */
const heard: string[] = [];
const requests: string[] = [];
const complaints: string[] = [];

beforeAll(async () => {
  browser = await openChromium();
  await mkdir(ARTIFACTS, { recursive: true });
}, CHROMIUM_MS);
afterAll(async () => {
  await browser?.close();
});
afterEach(async () => {
  await page?.close();
  await workstation?.dispose();
});

/** Seeds, tokens and keys of everything that lies under the workstation's roots. */
function secretsOf(folder: string): string[] {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.flatMap(({ parentPath, name }) => {
    const text = readFileSync(join(parentPath, name), 'latin1');
    return [...text.matchAll(/\bS[UAO][A-Z2-7]{56}\b|eyJ[\w-]{20,}\.[\w-]+\.[\w-]+/g)].map(([secret]) => secret);
  });
}

async function openPage(url: string): Promise<Page> {
  const opened = await browser.newPage({ viewport: { width: 1500, height: 950 } });
  opened.setDefaultTimeout(WAIT_MS);
  opened.on('request', (request) => requests.push(request.url()));
  opened.on('pageerror', (error) => complaints.push(error.message));
  opened.on('console', (message) => {
    if (message.type() === 'error') complaints.push(message.text());
  });
  opened.on('websocket', (socket) => {
    socket.on('framereceived', ({ payload }) => heard.push(String(payload)));
    socket.on('framesent', ({ payload }) => complaints.push(`the page sent ${payload}`));
  });
  await opened.goto(url);
  return opened;
}

const stateOf = (actor: string) => page.locator(`#tree button[data-actor="${actor}"] .state`).textContent();
const shows = (actor: string, state: string) =>
  until(
    async () => (await stateOf(actor))?.includes(state),
    async () => `${actor} is not seen in ${state}:\n${await page.textContent('body')}\n${workstation.log()}`,
    WAIT_MS,
  );
const litStates = () =>
  page.locator('#chart g.node.lit > title').evaluateAll((titles) => titles.map(({ textContent }) => textContent));

describe('the inspector in a browser', () => {
  it('through a forwarded port, the daemon’s broker connection is shown as Disconnected when the broker is killed, and Connected once it is back', async () => {
    workstation = new Workstation(PATIENT, { scaled: true });
    const up = await workstation.run(['up', '--detach', '--port', 0, '--inspect', '--json']);
    expect(up, up.stderr).toMatchObject({ code: 0 });
    const inspect = await workstation.run(['inspect', '--json']);
    expect(inspect, inspect.stderr).toMatchObject({ code: 0 });
    const { url: direct, process: what } = inspect.json<{ url: string; process: string }>();
    expect(what).toBe('delivery');
    const tunnel = await TcpProxy.to(new URL(direct).origin);
    onTestFinished(() => tunnel.close());
    const url = tunnel.urlOf('http') + new URL(direct).pathname;

    page = await openPage(url);
    expect(complaints).toEqual([]);
    await page.click('#machines-tab');
    await shows('brokerWatch', 'Connected');
    await shows('daemon', 'Serving');
    await page.click('#tree button[data-actor="brokerWatch"]');
    await until(async () => (await litStates()).join() === 'Connected', litStates, WAIT_MS);
    await page.screenshot({ path: join(ARTIFACTS, 'inspector-connected.png') });

    process.kill(workstation.recorded('broker') ?? Number.NaN, 'SIGKILL');
    await shows('brokerWatch', 'Disconnected');
    await until(
      async () => (await litStates()).some((state) => state?.startsWith('Disconnected.')),
      litStates,
      WAIT_MS,
    );
    await page.screenshot({ path: join(ARTIFACTS, 'inspector-disconnected.png') });

    const again = await workstation.run(['up', '--detach', '--inspect', '--json']);
    expect(again, again.stderr).toMatchObject({ code: 0 });
    await shows('brokerWatch', 'Connected');
    await shows('daemon', 'Serving');
    await page.screenshot({ path: join(ARTIFACTS, 'inspector-back.png') });

    // Back in time: it was away, and the page still knows.
    await page.fill('#filter', 'broker.disconnected');
    // Rows from before the filter may still be there for a moment: the event is named here too.
    const row = page
      .locator('#steps tr', { hasText: 'brokerWatch' })
      .filter({ hasText: 'broker.disconnected' })
      .first();
    await row.click();
    await until(async () => (await stateOf('brokerWatch'))?.includes('Disconnected'), 'the past is not shown', WAIT_MS);
    expect(await page.locator('#pause').textContent()).toBe('Paused');
    await page.screenshot({ path: join(ARTIFACTS, 'inspector-back-in-time.png') });
    await page.fill('#filter', '');
    await page.click('#live');
    await shows('brokerWatch', 'Connected');

    const seen = [await page.content(), ...heard].join('\n');
    // The broker works on: a file of its store that was listed may have another name when it is read.
    const secrets = await until(() => secretsOf(workstation.folder), 'its files change all the time');
    expect(secrets.length).toBeGreaterThan(3);
    for (const secret of [...secrets, new URL(url).pathname.split('/')[1] ?? '']) expect(seen).not.toContain(secret);
    expect(requests.filter((asked) => !asked.startsWith(new URL(url).origin))).toEqual([]);
    expect(complaints).toEqual([]);
    expect((await workstation.run(['down'])).code).toBe(0);
  }, 240_000);

  it('a page opened after an agent was retired still shows the finished retirement in the manager’s tree of machines', async () => {
    const mesh = await startMesh();
    const name = { root: mesh.root, what: 'manager', space: mesh.space } as const;
    vi.stubEnv('COTAL_HOME', mesh.root);
    const daemon = await startInProcess(mesh);
    const watch = watchProcess({ ...name, journal: new TestJournal(), inspect: 0 });
    const manager = await servingManager(mesh, { inspect: watch?.inspect });
    onTestFinished(async () => {
      await manager.stop();
      await Promise.all([watch?.close(), daemon.stop()]);
      await mesh.dispose();
      vi.unstubAllEnvs();
    });
    await manager.ask('provision', { name: 'bob', read: ['team.>'], post: [] });
    await manager.ask('retire', { principal: 'local.bob' });

    page = await openPage(urlOf(await until(() => readAddress(name), 'the address of the inspector')));
    const below = (parent: string, child: string) =>
      page.locator(`#tree button[data-actor="${parent}"] + ul > li > button[data-actor="${child}"]`);
    await shows('retirement.local.bob.1', 'Retired');
    await below('manager', 'retirement.local.bob.1').click();
    await below('retirement.local.bob.1', 'family').getByText('Cleared').waitFor();
  }, 240_000);
});
