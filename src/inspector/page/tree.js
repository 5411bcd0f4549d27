// @ts-check
/** The tree of actors: machines with their current states, and the effects of the chosen one in grey. */
import { make, update } from './element.js';
import { withoutUids } from './words.js';

/**
 * @typedef {import('./history.js').Actor} Actor
 * @typedef {import('./history.js').History} History
 */

/** The number of children that are drawn for each actor; there may be many lanes and effects. */
const MOST_CHILDREN = 200;
/** The number of ended machines that stay listed under each actor. */
const MOST_ENDED = 10;

/** Machines that come and go with the traffic. Their ended actors would keep the tree moving. */
const FLEETING = ['lane', 'membership', 'provider-agent'];

const OWN = 'Ports of inspector and metrics';
/** What runs a root actor, by its machine. @type {Record<string, string>} */
const RUNNERS = {
  system: 'Daemon',
  'invoked-daemon': 'Daemon',
  'provider-link': 'Provider',
  client: 'Agents',
  door: OWN,
};
/** What runs any other, by the process. A daemon's process has such roots only beside a manager. @type {Record<string, string>} */
const PROCESSES = {
  delivery: 'Manager and daemon',
  manager: 'Manager',
  up: 'Launcher',
  provider: 'Provider',
  hosted: 'Hosted server',
};

/** The roots by what runs them, with the inspector's own last. @param {History} history @param {Actor[]} roots */
function byRunner(history, roots) {
  const process = history.hello?.process ?? '';
  const groups = Map.groupBy(roots, ({ session }) => {
    const root = history.actors.get(history.ancestry(session).at(-1) ?? session);
    return RUNNERS[root?.machine ?? ''] ?? PROCESSES[process] ?? process;
  });
  return [...groups].sort(([a], [b]) => Number(a === OWN) - Number(b === OWN) || a.localeCompare(b));
}

/** Whether an actor stays listed after its end: a handshake is over before the page has drawn it. @param {Actor} actor */
export const staysListed = ({ machine }) => machine !== undefined && !FLEETING.includes(machine);

/**
 * Those below an ended machine appear when it is opened.
 * @param {History} history
 * @param {number} moment
 * @param {Set<string>} opened the sessions that are chosen or found, and those above them
 */
function endedMachines(history, moment, opened) {
  const ended = [...history.actors.values()].filter((actor) => {
    if (!staysListed(actor) || actor.ended > moment) return false;
    const above = history.actors.get(actor.parent ?? '');
    return above === undefined || history.lives(above, moment) || opened.has(above.session);
  });
  ended.sort((a, b) => a.ended - b.ended);
  return [...Map.groupBy(ended, ({ parent }) => parent).values()].flatMap((group) =>
    group.filter(({ session }, n) => n >= group.length - MOST_ENDED || opened.has(session)),
  );
}

/**
 * @param {Element} list
 * @param {{ history: History, moment: number, chosen: string | undefined, found: Set<string> }} of `found`: the
 *   sessions that match the filter. Without any, the whole tree is drawn
 */
export function drawTree(list, { history, moment, chosen, found }) {
  const actors = [...history.actors.values()];
  const opened = new Set([chosen, ...found].flatMap((session) => history.ancestry(session)));
  const alive = actors.filter(
    (actor) =>
      history.lives(actor, moment) &&
      (actor.machine !== undefined || actor.parent === chosen || opened.has(actor.session)),
  );
  const listed = [...alive, ...endedMachines(history, moment, opened)];
  const known = new Set(listed.map(({ session }) => session));
  const folded = Map.groupBy(
    actors.filter((actor) => staysListed(actor) && actor.ended <= moment && !known.has(actor.session)),
    ({ parent }) => parent,
  );
  const children = Map.groupBy(listed, ({ parent = '' }) => (known.has(parent) ? parent : ''));
  /** @param {Actor} actor @returns {boolean} */
  const isWanted = (actor) =>
    found.size === 0 || found.has(actor.session) || (children.get(actor.session) ?? []).some(isWanted);
  /** @param {string} parent */
  const below = (parent) => (children.get(parent) ?? []).filter(isWanted);
  /** @param {Actor[]} all @returns {Element[]} */
  const itemsOf = (all) => {
    const items = all.slice(0, MOST_CHILDREN).map((actor) => {
      const item = make('li');
      item.append(row(actor));
      const inner = itemsOf(below(actor.session));
      if (inner.length > 0) {
        const group = make('ul');
        group.append(...inner);
        item.append(group);
      }
      return item;
    });
    if (all.length > MOST_CHILDREN) items.push(make('li', 'effect', `… ${all.length - MOST_CHILDREN} more`));
    return items;
  };
  /** @param {Actor} actor */
  const row = (actor) => {
    const button = make('button', history.lives(actor, moment) ? '' : 'ended');
    const isMachine = actor.machine !== undefined;
    const standing = history.at(actor, moment)?.states.join(' ∥ ') ?? 'state unknown';
    button.dataset.actor = actor.id;
    button.setAttribute('aria-current', String(actor.session === chosen));
    button.append(make('span', isMachine ? 'id' : 'id effect', withoutUids(actor.id)));
    if (isMachine) button.append(make('span', 'state', history.haltOf(actor, moment) ?? standing));
    const inside = history.lives(actor, moment) ? undefined : folded.get(actor.session);
    if (inside !== undefined) button.append(make('span', 'badge', `+${inside.length}`));
    button.title = isMachine
      ? `${actor.id} — machine ${actor.machine}\n${standing}`
      : `${actor.id} — effect ${actor.effect}`;
    button.dataset.session = actor.session;
    return button;
  };
  const groups = byRunner(history, below(''));
  update(
    list,
    groups.flatMap(([runner, roots]) => [make('li', 'runner', runner), ...itemsOf(roots)]),
  );
}
