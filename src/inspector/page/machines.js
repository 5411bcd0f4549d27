// @ts-check
/** The view of the machines: their tree, one chart, and the steps, at the selected moment. */
import { drawChart } from './chart.js';
import { make, the, update } from './element.js';
import { History } from './history.js';
import { drawPhases } from './phases.js';
import { drawScenes } from './scenes.js';
import { drawTimeline } from './timeline.js';
import { drawTree, staysListed } from './tree.js';
import { seconds, withoutUids } from './words.js';

/**
 * @typedef {import('./history.js').Actor} Actor
 * @typedef {import('./history.js').Step} Step
 */

const MOST_ROWS = 50;
const SIGNED = new Intl.NumberFormat('en', { signDisplay: 'always', maximumFractionDigits: 1 });

export const history = new History();
/**
 * The selection. `moment` is undefined while the page follows the newest record. `named` counts until a session is chosen.
 * @type {{ moment: number | undefined, chosen: string | undefined, named: string, hasMoved: boolean }}
 */
const shown = { moment: undefined, chosen: undefined, named: '', hasMoved: false };

const element = {
  filter: the('filter', HTMLInputElement),
  unmatched: the('unmatched', HTMLElement),
  ignored: the('ignored', HTMLInputElement),
  all: the('all', HTMLInputElement),
  slider: the('slider', HTMLInputElement),
  pause: the('pause', HTMLButtonElement),
  when: the('when', HTMLElement),
  tree: the('tree', HTMLElement),
  title: the('title', HTMLElement),
  standing: the('standing', HTMLElement),
  tags: the('tags', HTMLElement),
  context: the('context', HTMLElement),
  step: the('step', HTMLElement),
  steps: the('steps', HTMLElement),
};

const moment = () => Math.max(history.oldest, Math.min(shown.moment ?? history.last, history.last));

/** @param {string} address `lane.<member>`, or `<machine>[/<session>][@<state>]`, which opens where that state was entered */
export function drawMachines(address) {
  const [named = '', state] = address.split('@');
  shown.named = named;
  if (state !== undefined && !shown.hasMoved) {
    shown.moment = history.steps.find(
      ({ session, now }) => isSelected(session) && now.states.some((path) => path.split('.').includes(state)),
    )?.seq;
  }
  draw();
}

const followsMember = () => shown.chosen === undefined && shown.named.startsWith('lane.');
/** @param {Actor | undefined} actor */
function isNamed(actor) {
  if (actor === undefined) return false;
  if (followsMember()) return actor.id.startsWith(`${shown.named}.`);
  return shown.named === actor.machine || shown.named === `${actor.machine}/${actor.session}`;
}

/** @param {string} session */
const isSelected = (session) =>
  shown.chosen === undefined ? isNamed(history.actors.get(session)) : session === shown.chosen;

/** @param {Actor} actor @param {number} now */
const isListed = (actor, now) => history.lives(actor, now) || (staysListed(actor) && actor.ended <= now);

function draw() {
  const now = moment();
  history.isPaused = shown.moment !== undefined;
  history.hold(shown.hasMoved ? shown.moment : undefined);
  element.slider.min = String(history.oldest);
  element.slider.max = String(history.last);
  element.slider.value = String(now);
  element.pause.setAttribute('aria-pressed', String(shown.moment !== undefined));
  element.pause.textContent = shown.moment === undefined ? 'Pause' : 'Paused';
  const actor = chosenActor(now);
  const step = actor === undefined ? undefined : stepAt(actor, now);
  const newest = history.steps.findLast(({ seq }) => seq <= now);
  element.when.textContent = newest === undefined ? '' : `#${now} ${clock(newest.at)}`;
  const matching = [...history.actors.values()].filter((each) => isListed(each, now) && wantedActor(each));
  const found = new Set(matching.map(({ session }) => session));
  const isUnmatched = found.size === 0 && wantedWords() !== '';
  element.unmatched.hidden = !isUnmatched;
  // A filter that matches steps is meant for events, and the whole tree shows the states at those steps.
  element.tree.hidden = isUnmatched && !history.steps.some(wantedStep);
  drawTree(element.tree, { history, moment: now, chosen: actor?.session, found });
  drawSteps(now);
  const standing = actor === undefined ? undefined : history.at(actor, now);
  const absent = followsMember()
    ? 'Not running: a lane starts only to recover, review or load for its member.'
    : 'Not running.';
  element.title.textContent = withoutUids(actor?.id ?? shown.named);
  const unknown = actor?.machine === undefined ? '' : 'State unknown: the steps around this moment were not kept.';
  element.standing.textContent =
    actor === undefined || actor.began > now ? absent : (standing?.states.join(' ∥ ') ?? unknown);
  const halt = actor && history.haltOf(actor, now);
  const badges = (standing?.tags ?? []).map((tag) => make('span', 'badge', tag));
  update(element.tags, halt ? [make('span', 'badge warn', halt)] : badges);
  element.context.textContent = pretty(standing?.context);
  element.step.textContent = step === undefined ? '' : pretty(wordsOf(step));
  const machine = actor === undefined ? shown.named.split(/[./]/)[0] : actor.machine;
  drawPhases(machine, halt ? undefined : standing);
  drawScenes(history, machine);
  drawTimeline(
    history.steps.filter(({ session, ignored }) => session === actor?.session && !ignored),
    now,
  );
  // If later steps were dropped, the last one that is known did not lead to the present state.
  const isLatest = step?.seq === standing?.since;
  void drawChart({
    machine,
    states: standing?.states ?? [],
    taken: isLatest ? (step?.taken ?? []) : [],
  });
}

/** @param {number} now @returns {Actor | undefined} */
function chosenActor(now) {
  const chosen = shown.chosen === undefined ? undefined : history.actors.get(shown.chosen);
  if (chosen !== undefined) return chosen;
  const named = [...history.actors.values()].filter(isNamed);
  const stepping = history.steps.findLast(({ seq }) => seq === shown.moment)?.session;
  return (
    named.find(({ session }) => session === stepping) ??
    named.find((each) => history.lives(each, now)) ??
    // A lane or a handshake is over in a moment, so the last one is shown.
    named.findLast(({ began }) => began <= now)
  );
}

/** @param {Actor} actor @param {number} now @returns {Step | undefined} */
const stepAt = (actor, now) => history.steps.findLast(({ session, seq }) => session === actor.session && seq <= now);

/** @param {Step} step */
const wordsOf = ({ seq, at, event, facts, from, taken, now, asked, said, ignored }) => ({
  step: seq,
  at: new Date(at).toISOString(),
  event,
  ...(facts.length > 0 ? { facts } : {}),
  from,
  to: now.states,
  taken: taken ?? 'unknown',
  ...(asked.length > 0 ? { asked } : {}),
  ...(said.length > 0 ? { said } : {}),
  ...(ignored ? { ignored } : {}),
});

/** @param {number} now */
function drawSteps(now) {
  /** @type {HTMLElement[]} */
  const rows = [];
  for (let n = history.steps.length - 1; n >= 0 && rows.length < MOST_ROWS; n--) {
    const step = history.steps[n];
    if (step === undefined || step.seq > now || !wantedStep(step)) continue;
    rows.push(rowOf(step, step.seq === now));
  }
  update(element.steps, rows);
}

/** @param {Step} step @param {boolean} isShown */
function rowOf(step, isShown) {
  const row = make('tr', step.ignored ? 'ignored' : '');
  row.setAttribute('aria-current', String(isShown));
  // The chart names the end of an effect after the fact that it answered with.
  const isAnswer = /^xstate\.(done|error)\.actor\./.test(step.event.type) && step.facts.length > 0;
  const [event = step.event, ...raised] = isAnswer ? step.facts : [step.event, ...step.facts];
  const cause = event.type.replace(/^xstate\.after\.([^.]+).*/, 'after $1');
  const previous = history.steps.findLast(
    ({ session, seq, ignored }) => session === step.session && seq < step.seq && !ignored,
  );
  const gap = previous === undefined ? '' : seconds(step.at - previous.at);
  const followed = [
    ...raised.map(({ type }) => type),
    ...step.asked.map((id) => `asks ${id}`),
    ...step.said.map(({ to, event }) => `tells ${to} ${event.type}`),
  ];
  const states = `${changesState(step) ? `${step.from.join(' ∥ ')} → ` : ''}${step.now.states.join(' ∥ ')}`;
  const words = [
    String(step.seq),
    clock(step.at),
    gap,
    nameOf(step.session),
    'code' in event && typeof event.code === 'string' ? `${cause} (${event.code})` : cause,
    followed.join(', '),
    changedNumbers(previous, step),
    states,
  ];
  row.append(...words.map((text) => make('td', '', withoutUids(text))));
  Object.assign(row.dataset, { session: step.session, seq: step.seq });
  return row;
}

/** Such as `verified +256`. @param {Step | undefined} previous @param {Step} step */
function changedNumbers(previous, step) {
  const before = Object(previous?.now.context);
  return Object.entries(Object(step.now.context))
    .filter(([name, value]) => typeof value === 'number' && typeof before[name] === 'number' && value !== before[name])
    .map(([name, value]) => `${name} ${SIGNED.format(value - before[name])}`)
    .join(', ');
}

/** @param {string} session */
const nameOf = (session) => withoutUids(history.actors.get(session)?.id ?? session);
/** @param {number} at */
const clock = (at) => new Date(at).toISOString().slice(11, 23);
/** @param {unknown} value */
const pretty = (value) => (value === undefined ? '' : withoutUids(JSON.stringify(value, undefined, 2)));

/** Makes `rail wait`, `rail-wait` and `railWait` the same. @param {string} text */
const plain = (text) => text.toLowerCase().replaceAll(/[\s-]/g, '');
const wantedWords = () => plain(element.filter.value);
/** @param {Actor} actor */
const wantedActor = (actor) => {
  const words = wantedWords();
  if (words === '') return false;
  const states = history.at(actor, moment())?.states ?? [];
  return [withoutUids(actor.id), actor.machine ?? '', ...states].some((text) => plain(text).includes(words));
};
/** @param {Step} step */
const wantedStep = (step) => {
  if (step.ignored && !element.ignored.checked) return false;
  const words = wantedWords();
  if (words === '') return element.all.checked || isSelected(step.session);
  const texts = [nameOf(step.session), history.actors.get(step.session)?.machine ?? '', step.event.type];
  texts.push(...step.now.states, ...step.facts.map(({ type }) => type));
  return texts.some((text) => plain(text).includes(words));
};

/** Shows the actor, or the step, that was clicked. @param {Event} event */
function choose({ target }) {
  const item = target instanceof Element ? target.closest('[data-session]') : null;
  if (!(item instanceof HTMLElement)) return;
  const { session, seq } = item.dataset;
  shown.chosen = session;
  goTo(seq === undefined ? shown.moment : Number(seq));
}

/** @param {number | undefined} seq undefined to follow the newest record */
function goTo(seq) {
  shown.moment = seq;
  shown.hasMoved = true;
  draw();
}

/** @param {Step} step */
const changesState = ({ from, now }) => from.join() !== now.states.join();

/**
 * The steps that the arrows stop at: those that match the filter. If a click, a tab or a link has selected an actor, they
 * are only that actor's. If the filter matches none of its steps, the arrows stop at each of them.
 */
function stops() {
  const own = history.steps.filter(({ session }) => isSelected(session));
  if (own.length === 0 || element.all.checked) return history.steps.filter(wantedStep);
  return own.some(wantedStep) ? own.filter(wantedStep) : own.filter(({ ignored }) => !ignored);
}

/** Goes to the previous or next stop. With Shift, it has to change a state. @param {-1 | 1} way @param {{ shiftKey: boolean }} event */
function walk(way, { shiftKey }) {
  const now = moment();
  const steps = stops().filter((step) => !shiftKey || changesState(step));
  const next = way === -1 ? steps.findLast(({ seq }) => seq < now) : steps.find(({ seq }) => seq > now);
  if (next !== undefined) goTo(next.seq);
}

const togglePause = () => goTo(shown.moment === undefined ? history.last : undefined);

window.addEventListener('hashchange', () =>
  Object.assign(shown, { moment: undefined, chosen: undefined, hasMoved: false }),
);
element.tree.addEventListener('click', choose);
element.steps.addEventListener('click', choose);
element.filter.addEventListener('input', draw);
element.ignored.addEventListener('input', draw);
element.all.addEventListener('input', draw);
element.slider.addEventListener('input', () => goTo(Number(element.slider.value)));
element.pause.addEventListener('click', togglePause);
the('back', HTMLButtonElement).addEventListener('click', (event) => walk(-1, event));
the('forward', HTMLButtonElement).addEventListener('click', (event) => walk(1, event));
the('live', HTMLButtonElement).addEventListener('click', () => goTo(undefined));
document.addEventListener('keydown', (event) => {
  // The controls that have a use of their own for this key.
  const owners = event.key === ' ' ? '[type=search], [type=checkbox], button' : '[type=search], [type=range]';
  if (event.target instanceof Element && event.target.matches(owners)) return;
  if (event.altKey || event.ctrlKey || event.metaKey || !element.tree.checkVisibility()) return;
  const keys = {
    ArrowLeft: () => walk(-1, event),
    ArrowRight: () => walk(1, event),
    End: () => goTo(undefined),
    ' ': togglePause,
  };
  const act = Object.entries(keys).find(([key]) => key === event.key)?.[1];
  if (act === undefined) return;
  event.preventDefault();
  act();
});
