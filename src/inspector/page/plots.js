// @ts-check
/** Small plots of the last minute. What is unknown leaves a gap. */
import { the } from './element.js';
import { number } from './words.js';

/** @typedef {import('../../domain/inspector/overview.ts').Overview} Overview */

const SPAN_MS = 60_000;

/** @param {string} id @returns {(value: number | undefined) => void} adds the newest value */
function plot(id) {
  const figure = the(id, HTMLElement);
  /** @type {{ at: number, value: number | undefined }[]} */
  let points = [];
  return (newest) => {
    const now = performance.now();
    points = [...points.filter(({ at }) => now - at <= SPAN_MS), { at: now, value: newest }];
    const peak = Math.max(...points.map(({ value = -1 }) => value));
    const line = points.map(({ at, value }, n) => {
      const pen = points[n - 1]?.value === undefined ? 'M' : 'L';
      return value === undefined
        ? ''
        : `${pen}${100 - (100 * (now - at)) / SPAN_MS},${100 - (100 * value) / (peak || 1)}`;
    });
    figure.querySelector('path')?.setAttribute('d', line.join(''));
    figure.querySelector('strong')?.replaceChildren(newest === undefined ? 'unknown' : number(newest));
    figure.querySelector('small')?.replaceChildren(peak < 0 ? '' : `last minute, peak ${number(peak)}`);
  };
}

export const plotBacklog = plot('backlog');
const rates = { posts: plot('posts'), confirmations: plot('confirmations') };
/** @type {Overview | undefined} */
let before;

/** @param {Overview | undefined} now */
export function plotRates(now) {
  for (const name of /** @type {const} */ (['posts', 'confirmations'])) {
    rates[name](
      now && before && now.at > before.at ? (1_000 * (now[name] - before[name])) / (now.at - before.at) : undefined,
    );
  }
  before = now;
}
