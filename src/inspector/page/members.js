// @ts-check
/** Answers "who needs a look?": the table of members. A click on one shows its verdict, the command and a link to its lane. */
import { make, the, update } from './element.js';
import { duration, number, withoutUids } from './words.js';

/** @typedef {import('../../domain/inspector/overview.ts').MemberBacklog} MemberBacklog */

const TONES = { failing: 'bad', warning: 'warn', fine: '' };

/** The key of the member whose verdict is shown. @type {string | undefined} */
let opened;

/** @param {() => void} draw */
export function openOnClick(draw) {
  the('members', HTMLElement).addEventListener('click', ({ target }) => {
    if (!(target instanceof HTMLButtonElement)) return;
    opened = opened === target.value ? undefined : target.value;
    draw();
  });
}

/** @param {MemberBacklog} row @param {string} place */
function verdictRow({ member, verdict: { level, text, command, answerCommand } }, place) {
  const cell = make(
    'td',
    '',
    make('span', `status ${TONES[level]}`, text),
    command ? make('code', '', `${command} ${place}`) : '',
    Object.assign(make('a', '', 'its lane'), { href: `#lane.${member}` }),
    answerCommand ? make('div', '', 'a person runs: ', make('code', '', `${answerCommand} ${place}`)) : '',
  );
  return make('tr', 'opened', Object.assign(cell, { colSpan: 9 }));
}

/** @param {MemberBacklog} row @param {number} most the largest backlog in the table */
function rowOf(row, most) {
  const { member, channels, pending, oldestAgeMs, shortfall, parked, phase, readers, running, verdict } = row;
  const tone = TONES[verdict.level];
  const name = Object.assign(make('button', '', withoutUids(member)), {
    value: member,
    ariaExpanded: String(member === opened),
  });
  const notes = [
    shortfall ? `${number(shortfall.count)} missed: quota reached` : [],
    parked ? `${number(parked)} parked` : [],
  ].flat();
  const waiting = row.waitingJobs ? [make('span', 'badge', `${number(row.waitingJobs)} waiting`)] : [];
  return make(
    'tr',
    '',
    make('td', '', name),
    make('td', '', ...channels.map((channel) => make('span', 'badge', channel))),
    make('td', pending === 0 ? 'figure faint' : 'figure', number(pending)),
    make('td', '', Object.assign(make('progress'), { max: most, value: pending, ariaHidden: 'true' })),
    make('td', running ? 'figure' : 'figure faint', running === undefined ? '' : number(running)),
    make(
      'td',
      readers ? '' : 'faint',
      readers ? `${number(readers)} connected` : row.listening ? 'listening' : readers === 0 ? 'offline' : 'unknown',
    ),
    make('td', 'figure', oldestAgeMs === null ? '' : duration(oldestAgeMs)),
    make('td', '', ...notes.map((note) => make('span', 'badge warn', note)), ...waiting),
    Object.assign(make('td', '', make('span', tone ? `badge ${tone}` : 'faint', verdict.state.replaceAll('-', ' '))), {
      title: `phase in the reader: ${phase}`,
    }),
  );
}

/** @param {import('../../domain/inspector/overview.ts').Ranking} ranking */
function summaryOf({ total, behind, waitingJobs, matching, members }) {
  if (total === 0) return 'none yet: an agent becomes one with "cotal join"';
  const jobs = waitingJobs
    ? ` · ${number(waitingJobs)} ${waitingJobs === 1 ? 'job' : 'jobs'} waiting for an answer`
    : '';
  const found = matching < total ? ` · ${number(matching)} found` : '';
  const cut = members.length < matching ? ` · the first ${members.length} are listed; search for the others` : '';
  return `${number(behind)} of ${number(total)} with pending posts${jobs}${found}${cut}`;
}

/** @param {import('../../domain/inspector/overview.ts').RankingAnswer} ranking */
function attentionOf(ranking) {
  if (ranking.kind !== 'read' || !ranking.needLook) return '';
  const { needLook, mayBeMore } = ranking;
  return `${mayBeMore ? 'At least ' : ''}${number(needLook)} ${needLook === 1 ? 'agent needs' : 'agents need'} a look`;
}

/** @param {import('../../domain/inspector/overview.ts').RankingAnswer} ranking @param {string} place as in `Overview` */
export function drawMembers(ranking, place) {
  const attention = attentionOf(ranking);
  update(the('attention', HTMLElement), attention ? [make('strong', 'status warn', attention)] : []);
  const members = ranking.kind === 'read' ? ranking.members : [];
  const most = Math.max(1, ...members.map(({ pending }) => pending));
  the('summary', HTMLElement).textContent = ranking.kind === 'read' ? summaryOf(ranking) : `unknown: ${ranking.why}`;
  update(
    the('members', HTMLElement),
    members.flatMap((row) => [rowOf(row, most), ...(row.member === opened ? [verdictRow(row, place)] : [])]),
  );
}
