/** `npm run review` as a reviewer has it: the story has ended, and its addresses are opened in a real Chromium. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { buildSync } from 'esbuild';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { STATELY } from '../../src/inspector/inspector.ts';
import { CHROMIUM_MS, openChromium } from '../support/chromium.ts';
import { until } from '../support/until.ts';

let browser: Browser;
let story: ChildProcess;
let printed = '';
const addressOf = (part: string) => printed.match(/http:\S+/g).find((address) => address.includes(part));

beforeAll(async () => {
  story = spawn(process.execPath, ['--conditions=plane3-source', 'examples/review.ts']);
  for (const stream of [story.stdout, story.stderr]) stream.setEncoding('utf8').on('data', (text) => (printed += text));
  browser = await openChromium();
  await until(
    () => printed.includes('Press Enter') || story.exitCode !== null,
    () => printed,
    CHROMIUM_MS,
  );
  expect(story.exitCode, printed).toBe(null);
}, CHROMIUM_MS);

afterAll(async () => {
  story?.kill();
  await browser?.close();
});

it.each([
  ['rail-wait', /^Waiting.Asking\n(Waiting.Resting\nWaiting.Asking\n){2,}Answered$/],
  ['eviction', /^Opening\n.*(Requesting\nRecording\n.*){3}Verified$/s],
  ['provider-link', /^Attempt.Disconnected\n.*BackingOff.*Attempt.Ready/s],
  ['daemon', /Starting.*Serving.*BrokerGone$/s],
])('after the review’s story, %s can be stepped through, with its state legible and in view', async (machine, path) => {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
  await page.goto(addressOf(`#${machine}/`));
  // The daemon's end is the last thing that happens in the story.
  await page.locator('#tree .ended[data-actor="system"]').waitFor();
  const isLegible = () => {
    const frame = document.querySelector('#viewport').getBoundingClientRect();
    return [...document.querySelectorAll('.node.lit')].some((state) => {
      const { top, bottom, left, right, width } = state.getBoundingClientRect();
      const isInView = top >= frame.top && bottom <= frame.bottom && left >= frame.left && right <= frame.right;
      return isInView && width > 0.75 * state.getBBox().width;
    });
  };
  const states = [];
  for (let left = await page.locator('#steps tr').count(); left > 0; left--) {
    await page.keyboard.press('ArrowLeft');
    states.unshift(await page.textContent('#standing'));
    await until(() => page.evaluate(isLegible), `${states[0]} cannot be read`);
    if (states.length === 4) await page.screenshot({ path: `test-artifacts/review-${machine}.png` });
  }
  expect(states.join('\n')).toMatch(path);
  await page.close();
});

it('a step of the daemon shows its phase, LeaseHeld, which is a tag and no state', async () => {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
  await page.goto(addressOf('#daemon/'));
  await page.locator('#tree .ended[data-actor="system"]').waitFor();
  await page.locator('#steps tr', { hasText: 'Leased.Claiming → Leased.Recording' }).click();
  expect(await page.locator('#tags .badge').allTextContents()).toEqual(['LeaseHeld']);
  await page.screenshot({ path: 'test-artifacts/review-phase.png' });
  await page.close();
});

it('Stately’s receiver finds every state and event in the definition that it got, also after a reload', async () => {
  const url = addressOf('/stately');
  const { origin } = new URL(url);
  const [script] = buildSync({
    entryPoints: ['test/support/stately-stand-in.ts'],
    bundle: true,
    write: false,
  }).outputFiles;
  // Chromium does not count a page that a route has answered as one from loopback.
  const page = await browser.newPage({ permissions: ['local-network-access'] });
  const standIn = { contentType: 'text/html; charset=utf-8', body: `<script>${script.text}</script>` };
  await page.route('**/inspect', (route) => route.fulfill(standIn));
  await page.route(`${url}*`, async (route) => {
    const response = await route.fetch();
    const body = (await response.text()).replaceAll(STATELY, origin);
    await route.fulfill({ contentType: response.headers()['content-type'], body });
  });
  await page.goto(url);
  const frame = await until(() => page.frame({ url: `${origin}/inspect` }), 'the frame of the stand-in');
  const findings = () => frame.evaluate('window.findings');
  for (const isReload of [false, true]) {
    if (isReload) await frame.goto(frame.url());
    await until(async () => (await findings())?.steps.some((step) => /^daemon: .*"BrokerGone"$/.test(step)), findings);
    const { faults, steps } = await findings();
    expect(faults).toEqual([]);
    expect(steps).toContain('rail-wait: rail.silent → {"Waiting":"Resting"}');
    expect(steps).toContain('eviction: cursor.recorded → "Verified"');
    expect(steps).toContain('provider-link: register.refused → {"BackingOff":"Planning"}');
  }
  await page.close();
});

it('the review’s story evicts 600 holders in three batches, and ends on Enter', async () => {
  expect(printed).toContain('Verified: 600 holders in 3 batches');
  story.stdin.end('\n');
  expect(await once(story, 'exit')).toEqual([0, null]);
});
