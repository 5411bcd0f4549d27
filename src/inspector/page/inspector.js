// @ts-check
/** The page of `cotal inspect`: keeps in touch with the process, and draws the view that the address names. */
import { chartOf } from './chart.js';
import { the, update } from './element.js';
import { drawMachines, history } from './machines.js';
import { drawMembers, openOnClick } from './members.js';
import { drawOverview } from './overview.js';
import { plotBacklog, plotRates } from './plots.js';

const AGAIN_MS = 1_000;
/** A frozen process keeps its socket open, so only an unanswered request shows it. */
const ANSWER_MS = 5_000;
/** The shortest interval between two redraws caused by new messages. */
const PICTURE_MS = 250;
/** What each process opens on. @type {Record<string, string>} */
const MAIN = {
  delivery: 'overview',
  manager: 'manager',
  up: 'launcher',
  provider: 'provider-link',
  hosted: 'provider-socket',
};

const search = the('search', HTMLInputElement);
/** @type {import('../../domain/inspector/overview.ts').Overview | undefined} */
let overview;
/** @type {import('../../domain/inspector/overview.ts').RankingAnswer} */
let ranking = { kind: 'unknown', why: 'not read yet' };
/** @type {import('../../domain/inspector/overview.ts').StoreRoom | undefined} */
let room;
/** The options that name the workspace and the space in a command. They are kept while the process does not answer. */
let place = '';
let isClosed = false;
/** Another process has the port now, and does not know this page's token. */
let isRefused = false;
let isDue = false;

/** Only a process with a daemon has an overview. */
function view() {
  const { process = '', scenes } = history.hello ?? {};
  const asked = location.hash === '#overview' && process !== 'delivery' ? '' : location.hash.slice(1);
  return asked || scenes?.[0] || MAIN[process] || '';
}

function listen() {
  const socket = new WebSocket(new URL('socket?batched', location.href.replace(/^http/, 'ws')));
  socket.addEventListener('message', ({ data }) => {
    isClosed = false;
    for (const frame of JSON.parse(data)) history.hear(frame);
    // Load the daemon's chart now: it shows how the daemon has ended, and by then no chart can be loaded.
    if (history.hello?.process === 'delivery') void chartOf('daemon');
    // The overview is redrawn when its own figures arrive.
    if (isDue || !the('overview-view', HTMLElement).hidden) return;
    setTimeout(draw, PICTURE_MS);
    isDue = true;
  });
  socket.addEventListener('close', () => {
    isClosed = true;
    draw();
    setTimeout(listen, AGAIN_MS);
  });
}

/** Undefined if there is no answer. @param {string} path @param {number} ms */
const ask = (path, ms) =>
  fetch(path, { signal: AbortSignal.timeout(ms) })
    .then((answer) => {
      isRefused = answer.status === 403;
      return answer.json();
    })
    .catch(() => undefined);

async function readOverview() {
  overview = await ask('overview', ANSWER_MS);
  place = overview?.place ?? place;
  plotRates(overview);
}

async function readMembers() {
  if (history.hello?.process !== 'delivery' || document.hidden) return plotBacklog(undefined);
  const answer = await ask(`members?${new URLSearchParams({ search: search.value.trim() })}`, 3 * ANSWER_MS);
  ranking = answer ?? { kind: 'unknown', why: 'the daemon does not answer' };
  plotBacklog(ranking.kind === 'read' ? ranking.entries : undefined);
}

async function readRoom() {
  if (history.hello?.process === 'delivery' && !document.hidden) room = (await ask('room', ANSWER_MS)) ?? undefined;
}

/** Never has two requests open, so a busy process is asked less often. @param {() => Promise<void>} read */
async function repeat(read) {
  await read();
  draw();
  setTimeout(repeat, AGAIN_MS, read);
}

function draw() {
  isDue = false;
  const { hello, dropped } = history;
  const isLive = !isClosed && overview !== undefined;
  const isOverview = view() === 'overview';
  document.body.classList.toggle('gone', !isLive);
  // The limit can only be the reason if this page has never been connected.
  const unlinked = hello === undefined ? 'not connected: at most 8 pages can watch' : 'not connected';
  const cutOff = isRefused
    ? 'this address is no longer valid, as after a restart'
    : 'the process has gone, or does not answer';
  Object.assign(the('link', HTMLElement), {
    textContent: isLive ? 'live' : overview ? unlinked : cutOff,
    className: isLive ? 'badge good' : 'badge bad',
  });
  the('again', HTMLElement).hidden = overview !== undefined;
  update(the('inspect-command', HTMLElement), [new Text(`cotal inspect ${hello?.process ?? ''} ${place}`)]);
  if (hello === undefined) return;
  the('process', HTMLElement).textContent = `${hello.process} · space ${hello.space} · pid ${hello.pid}`;
  Object.assign(the('dropped', HTMLElement), { hidden: dropped === 0, textContent: `${dropped} records dropped` });
  the('tabs', HTMLElement).hidden = hello.process !== 'delivery';
  for (const [id, isShown] of Object.entries({ overview: isOverview, machines: !isOverview })) {
    the(`${id}-view`, HTMLElement).hidden = !isShown;
    the(`${id}-tab`, HTMLElement).ariaCurrent = String(isShown);
  }
  if (!isOverview) return drawMachines(view());
  const daemon = [...history.actors.values()].findLast(({ machine }) => machine === 'daemon');
  drawOverview(isLive ? overview : undefined, daemon?.ended === Infinity ? undefined : daemon?.now, room, isRefused);
  drawMembers(isLive ? ranking : { kind: 'unknown', why: 'the daemon does not answer' }, place);
}

window.addEventListener('hashchange', draw);
// A link to the present address causes no `hashchange`, but has to end the selection like any other.
document.addEventListener('click', ({ target }) => {
  if (target instanceof Element && target.closest('a')?.href === location.href) dispatchEvent(new Event('hashchange'));
});
openOnClick(draw);
await repeat(readOverview);
listen();
setTimeout(repeat, PICTURE_MS, readMembers);
setTimeout(repeat, PICTURE_MS, readRoom);
