// @ts-check
/** Shows the diagram of a machine, as drawn by `npm run generate`, and highlights the current states and the arrows that led there. */
import { make, the } from './element.js';
import { makeRoom } from './panels.js';
import Panzoom from './panzoom.js';

const viewport = the('viewport', HTMLElement);
const container = the('chart', HTMLElement);
const map = the('map', HTMLElement);
/** At scale 1 the whole diagram fits. */
const view = Panzoom(container, { canvas: true, minScale: 1, maxScale: 16, step: 0.5 });

/** Each machine's diagram, or a note that says why there is none. @type {Map<string, Promise<Element>>} */
const charts = new Map();
/** The machine that was asked for last. @type {string | undefined} */
let wanted;
/** The view follows the current state, until the user zooms or pans. @type {'following' | 'manual'} */
let framing = 'following';

/** The smallest share of its drawn size at which a chart can be read. */
const READABLE = 0.75;

const LOAD_MS = 5_000;
const NO_CHART = make('p', 'faint', 'There is no chart for this actor.');
const NO_ANSWER = make('p', 'faint', 'This chart cannot be loaded, because the process has gone or does not answer.');

/** @param {string} machine */
async function load(machine) {
  try {
    const answer = await fetch(`chart/${encodeURIComponent(machine)}`, { signal: AbortSignal.timeout(LOAD_MS) });
    return answer.ok ? new DOMParser().parseFromString(await answer.text(), 'image/svg+xml').documentElement : NO_CHART;
  } catch {
    charts.delete(machine);
    return NO_ANSWER;
  }
}

/** Loads a chart once, or again if the process did not answer. @param {string} machine */
export function chartOf(machine) {
  const chart = charts.get(machine) ?? load(machine);
  charts.set(machine, chart);
  return chart;
}

/** A state path and all its ancestors. @param {string} path @returns {string[]} */
const upward = (path) => path.split('.').map((_, n, parts) => parts.slice(0, n + 1).join('.'));

/** @param {{ machine: string | undefined, states: string[], taken: string[] }} of `taken`: the arrows of the step */
export async function drawChart({ machine, states, taken }) {
  wanted = machine;
  const chart = await (machine ? chartOf(machine) : NO_CHART);
  if (wanted !== machine) return;
  const isNew = container.firstChild !== chart;
  if (isNew) open(chart);
  const lit = states.flatMap(upward);
  for (const group of document.querySelectorAll('#drawings g')) {
    const title = group.querySelector('title')?.textContent ?? '';
    group.classList.toggle('lit', lit.includes(title));
    group.classList.toggle('taken', taken.includes(title));
  }
  const lines = container.querySelectorAll('.node.lit [font-style="italic"]');
  the('description', HTMLElement).textContent = [...lines].map(({ textContent }) => textContent).join(' ');
  if (isNew || (framing === 'following' && !isStateReadable())) showState(READABLE);
}

/**
 * Opens a chart with as much room as it needs to be read. One that is twice as high as wide also gets a map beside it.
 * @param {Element} chart
 */
function open(chart) {
  const isTall = chart instanceof SVGSVGElement && chart.viewBox.baseVal.height > 2 * chart.viewBox.baseVal.width;
  container.replaceChildren(chart);
  map.replaceChildren(isTall ? chart.cloneNode(true) : '');
  map.hidden = !isTall;
  if (chart instanceof SVGSVGElement) {
    const { width, height } = chart.viewBox.baseVal;
    makeRoom(viewport, { width: READABLE * width, height: READABLE * height });
  } else {
    // The zoom of the last chart would put a note out of view.
    view.reset({ animate: false });
  }
  framing = 'following';
}

function isStateReadable() {
  const frame = viewport.getBoundingClientRect();
  return [...container.querySelectorAll('.node.lit')].some((state) => {
    const { left, right, top, bottom, width } = state.getBoundingClientRect();
    const isLarge = state instanceof SVGGElement && Math.ceil(width) >= READABLE * state.getBBox().width;
    return isLarge && left >= frame.left && right <= frame.right && top >= frame.top && bottom <= frame.bottom;
  });
}

/** Goes to the current state, or else to the first one. @param {number} share the least share of the drawn size */
function showState(share) {
  const chart = container.querySelector('svg');
  const lit = [...container.querySelectorAll('.node.lit')].filter((each) => each instanceof SVGGElement);
  const state = lit[0] ?? container.querySelector('.node');
  if (chart === null || !(state instanceof SVGGElement) || !viewport.checkVisibility()) return;
  const { width, height } = chart.viewBox.baseVal;
  const { offsetWidth, offsetHeight } = container;
  const fitted = Math.min(1, offsetWidth / width, offsetHeight / height);
  const size = Math.max(fitted, share);
  // Parallel states are shown together if they fit.
  const all = boxAround([state, ...lit]);
  const box = all.width * size <= offsetWidth && all.height * size <= offsetHeight ? all : state.getBBox();
  const x = shiftTo(box.x + box.width / 2, width, offsetWidth / size);
  const y = shiftTo(box.y + box.height / 2, height, offsetHeight / size);
  view.zoom(size / fitted);
  view.pan(x * fitted, y * fitted);
}

/** @param {SVGGElement[]} states */
function boxAround(states) {
  const boxes = states.map((state) => DOMRect.fromRect(state.getBBox()));
  const [x, y] = [Math.min(...boxes.map(({ left }) => left)), Math.min(...boxes.map(({ top }) => top))];
  const width = Math.max(...boxes.map(({ right }) => right)) - x;
  const height = Math.max(...boxes.map(({ bottom }) => bottom)) - y;
  return { x, y, width, height };
}

/**
 * How far to shift the chart on one axis, so that a point is as central as the chart's edges allow.
 * @param {number} point @param {number} length of the chart @param {number} visible how much of that length is in view
 */
function shiftTo(point, length, visible) {
  const most = Math.max(0, (length - visible) / 2);
  return Math.max(-most, Math.min(most, length / 2 - point));
}

new ResizeObserver(() => framing === 'following' && showState(READABLE)).observe(viewport);
viewport.addEventListener('wheel', (event) => {
  framing = 'manual';
  view.zoomWithWheel(event);
});
container.addEventListener('panzoomstart', () => {
  framing = 'manual';
});
const buttons = { in: view.zoomIn, out: view.zoomOut, fit: view.reset, state: () => showState(1) };
for (const [id, act] of Object.entries(buttons)) {
  the(`zoom-${id}`, HTMLButtonElement).addEventListener('click', () => {
    framing = id === 'state' ? 'following' : 'manual';
    act();
  });
}
