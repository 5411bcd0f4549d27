// @ts-check
/** Names, numbers and durations as people read them. */

/** `local.bob.<uid>` → `bob`, and `lane.local.bob.<uid>.3` → `lane.bob`, anywhere in a text. @param {string} text */
export const withoutUids = (text) => text.replaceAll(/\b(?:local\.)?(\w+)\.[a-z0-9]{26}\b(?:\.\d+\b)?/g, '$1');

/** @param {string} text */
export const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

export const number = new Intl.NumberFormat('en', { maximumFractionDigits: 0 }).format;

/** @param {number} ms */
export function duration(ms) {
  const units = Object.entries({ days: 86_400_000, h: 3_600_000, min: 60_000 });
  const [unit, length] = units.find(([, each]) => ms >= 2 * each) ?? ['s', 1_000];
  return `${number(ms / length)} ${unit}`;
}

/** @param {number} ms */
export const seconds = (ms) => `${(ms / 1_000).toFixed(2)} s`;
