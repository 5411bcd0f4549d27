// @ts-check
/** Small plots of the last minute. What is unknown leaves a gap. */
import { the } from './element.js';
import { number } from './words.js';

/** @typedef {import('../../domain/inspector/overview.ts').Overview} Overview */

const SPAN_MS = 60_000;

/** @typedef {{ at: number, value: number | undefined }} Point */

/** Names the time for which the plot has values: less than a minute on a new page, or with a gap. @param {Point[]} points */
function coveredText(points) {
  const knownMs = points.reduce(
    (sum, { at, value }, n) => sum + (value === undefined ? 0 : at - (points[n - 1]?.at ?? at)),
    0,
  );
  const seconds = Math.round(knownMs / 1_000);
  const hasGap = points.some(({ value }, n) => value === undefined && points[n - 1]?.value !== undefined);
  if (hasGap) return `${seconds} s of the last minute`;
  // A full plot covers a little less than 60 s, because older points are dropped.
  return seconds >= 58 ? 'last minute' : `last ${seconds} s`;
}

/** @param {string} id @returns {(value: number | undefined) => void} adds the newest value */
function plot(id) {
  const figure = the(id, HTMLElement);
  /** @type {Point[]} */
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
    figure.querySelector('small')?.replaceChildren(peak < 0 ? '' : `${coveredText(points)}, peak ${number(peak)}`);
  };
}

export const plotBacklog = plot('backlog');
const rates = { posts: plot('posts'), confirmations: plot('confirmations') };
/** @type {Overview | undefined} */
let before;

/** @param {Overview | undefined} now */
export function plotRates(now) {
  for (const name of /** @type {const} */ (['posts', 'confirmations'])) {
    // The counters of an embedded daemon begin at 0 again with each of its runs.
    rates[name](
      now && before && now.at > before.at && now[name] >= before[name]
        ? (1_000 * (now[name] - before[name])) / (now.at - before.at)
        : undefined,
    );
  }
  before = now;
}
