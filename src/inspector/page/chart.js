// @ts-check
/** Shows the diagram of a machine, as drawn by `npm run generate`, and highlights the current states. */
import { the } from './element.js';
import Panzoom from './panzoom.js';

const viewport = the('viewport', HTMLElement);
const container = the('chart', HTMLElement);
/** At scale 1 the whole diagram fits. */
const view = Panzoom(container, { canvas: true, minScale: 1, maxScale: 16, step: 0.5 });

/** @type {Map<string | undefined, Promise<Element | undefined>>} */
const charts = new Map();
/** The machine that was asked for last. @type {string | undefined} */
let wanted;

/** @param {string} machine */
async function load(machine) {
  const answer = await fetch(`chart/${encodeURIComponent(machine)}`).catch(() => undefined);
  return answer?.ok ? new DOMParser().parseFromString(await answer.text(), 'image/svg+xml').documentElement : undefined;
}

/** A state path and all its ancestors. @param {string} path @returns {string[]} */
const upward = (path) => path.split('.').map((_, n, parts) => parts.slice(0, n + 1).join('.'));

/** @param {{ machine: string | undefined, states: string[], from: string[] }} of `from`: the states before the step */
export async function drawChart({ machine, states, from }) {
  wanted = machine;
  if (machine !== undefined && !charts.has(machine)) charts.set(machine, load(machine));
  const chart = await charts.get(machine);
  if (wanted !== machine) return;
  if (container.firstChild !== chart) {
    container.replaceChildren(chart ?? '');
    view.reset({ animate: false });
  }
  const lit = states.flatMap(upward);
  const before = from.flatMap(upward);
  const entered = lit.filter((path) => !before.includes(path));
  const taken = before.flatMap((tail) => entered.map((head) => `${tail}->${head}`));
  for (const group of container.querySelectorAll('g')) {
    const title = group.querySelector('title')?.textContent ?? '';
    group.classList.toggle('lit', lit.includes(title));
    group.classList.toggle('taken', taken.includes(title));
  }
  const lines = container.querySelectorAll('.node.lit [font-style="italic"]');
  the('description', HTMLElement).textContent = [...lines].map(({ textContent }) => textContent).join(' ');
}

/** Centres the current state, at the size at which it was drawn. */
function zoomToState() {
  const state = container.querySelector('.node.lit');
  if (!(state instanceof SVGGElement)) return;
  const [all, box] = [container.getBoundingClientRect(), state.getBoundingClientRect()];
  const scale = all.width / container.offsetWidth;
  view.zoom((scale * state.getBBox().width) / box.width);
  view.pan(
    (all.left + all.right - box.left - box.right) / 2 / scale,
    (all.top + all.bottom - box.top - box.bottom) / 2 / scale,
  );
}

viewport.addEventListener('wheel', (event) => view.zoomWithWheel(event));
for (const [id, act] of Object.entries({ in: view.zoomIn, out: view.zoomOut, fit: view.reset, state: zoomToState })) {
  the(`zoom-${id}`, HTMLButtonElement).addEventListener('click', () => act());
}
