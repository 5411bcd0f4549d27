// @ts-check
/** Links to the machines that the process wants to show, as `npm run review` does. */
import { make, the, update } from './element.js';

/**
 * Of a machine's actors, a link leads to the one with the most steps.
 * @param {import('./history.js').History} history
 * @param {string | undefined} shown the machine whose chart is open
 */
export function drawScenes(history, shown) {
  const links = (history.hello?.scenes ?? []).map((scene) => {
    const [machine = ''] = scene.split('@');
    const steps = history.steps.filter(({ session }) => history.actors.get(session)?.machine === machine);
    const [longest] = [...Map.groupBy(steps, ({ session }) => session)].sort(([, a], [, b]) => b.length - a.length);
    const address = longest === undefined ? scene : scene.replace(machine, `${machine}/${longest[0]}`);
    return Object.assign(make('a', '', machine), { href: `#${address}`, ariaCurrent: String(machine === shown) });
  });
  update(the('scenes', HTMLElement), links);
}
