// @ts-check
/** Answers "who is behind?": the table of members, each with a link to its lane. */
import { make, the, update } from './element.js';
import { duration, number, withoutUids } from './words.js';

/** @typedef {import('../../domain/inspector/overview.ts').MemberBacklog} MemberBacklog */

/** Whose turn it is, for an operator. The reader's phase only says what the daemon has to do. @param {MemberBacklog} row */
function statusOf({ phase, pending, blocked, givenUp, readers, running, listening }) {
  if (pending === 0) return 'up to date';
  if (blocked || givenUp > 0) return 'stuck';
  if (running) return 'working';
  if (phase === 'queued' || phase === 'lane') return 'being checked';
  if (phase === 'due' || phase === 'step') return 'delivering';
  return readers === 0 && !listening ? 'needs a reader' : 'unconfirmed';
}

/** @param {MemberBacklog} row @param {number} most the largest backlog in the table */
function rowOf(row, most) {
  const { member, channels, pending, oldestAgeMs, blocked, givenUp, shortfall, parked, phase, readers, running } = row;
  const notes = [
    blocked ? 'blocked: reads without confirming' : [],
    givenUp > 0 ? `${number(givenUp)} kept until its permissions are found` : [],
    shortfall ? `${number(shortfall.count)} missed: quota reached` : [],
    parked ? `${number(parked)} parked` : [],
  ].flat();
  return make(
    'tr',
    '',
    make('td', '', Object.assign(make('a', '', withoutUids(member)), { href: `#lane.${member}` })),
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
    make('td', '', ...notes.map((note) => make('span', 'badge warn', note))),
    Object.assign(make('td', 'faint', statusOf(row)), { title: `phase in the reader: ${phase}` }),
  );
}

/** @param {import('../../domain/inspector/overview.ts').Ranking} ranking */
function summaryOf({ total, behind, matching, members }) {
  if (total === 0) return 'none yet: an agent becomes one with "cotal join"';
  const found = matching < total ? ` · ${number(matching)} found` : '';
  const cut = members.length < matching ? ` · the first ${members.length} are listed; search for the others` : '';
  return `${number(behind)} of ${number(total)} with pending posts${found}${cut}`;
}

/** @param {import('../../domain/inspector/overview.ts').RankingAnswer} ranking */
export function drawMembers(ranking) {
  const members = ranking.kind === 'read' ? ranking.members : [];
  const most = Math.max(1, ...members.map(({ pending }) => pending));
  the('summary', HTMLElement).textContent = ranking.kind === 'read' ? summaryOf(ranking) : `unknown: ${ranking.why}`;
  update(
    the('members', HTMLElement),
    members.map((row) => rowOf(row, most)),
  );
}
