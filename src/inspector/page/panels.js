// @ts-check
/** The panels around the chart. They give way to a chart that needs their room, unless the user has chosen otherwise. */
import { the } from './element.js';

const context = the('show-context', HTMLInputElement);
const steps = the('show-steps', HTMLInputElement);
const unchosen = new Set([context, steps]);
for (const box of unchosen) box.addEventListener('input', () => unchosen.delete(box));

/** @param {Element} viewport @param {{ width: number, height: number }} needed in pixels */
export function makeRoom(viewport, { width, height }) {
  for (const box of unchosen) box.checked = true;
  // An address that names a state is about the steps that led there.
  const isAboutSteps = the('machines-view', HTMLElement).classList.toggle('about-steps', location.hash.includes('@'));
  if (unchosen.has(steps) && !isAboutSteps) steps.checked = height <= viewport.clientHeight;
  if (unchosen.has(context)) context.checked = width <= viewport.clientWidth;
}
