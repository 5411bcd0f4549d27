/** A real Chromium for the browser tests: headless, with nothing that calls out. */
import { type Browser, chromium } from 'playwright-core';
import { findChromium } from './needs.ts';

const ARGUMENTS = [
  '--disable-gpu',
  '--disable-quic',
  '--disable-dev-shm-usage',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

/** Longest that a start takes; for the hook that calls. */
export const CHROMIUM_MS = 240_000;

export async function openChromium(): Promise<Browser> {
  const executablePath = findChromium();
  if (executablePath === undefined)
    throw new Error('no Chromium: install the package "chromium", or set COTAL_CHROMIUM');
  return chromium.launch({ executablePath, args: ARGUMENTS, headless: true, timeout: 120_000 });
}
