// @ts-check
/** Answers "is it delivering?": a verdict, the daemon's life, and its lease, broker and credential. */
import { make, the, update } from './element.js';
import { capitalized, duration } from './words.js';

/**
 * @typedef {import('../../domain/inspector/overview.ts').Overview} Overview
 * @typedef {import('../../domain/inspector/overview.ts').StoreRoom} StoreRoom
 * @typedef {[tone: 'good' | 'warn' | 'bad' | '', words: string]} Status
 */

/** What the states of each machine mean. Any other state is shown by its name. @type {Record<string, Record<string, Status>>} */
const MEANINGS = {
  lease: { Held: ['good', 'held'], Doubtful: ['bad', 'in doubt'], Waiting: ['warn', 'held by another daemon'] },
  'broker-watch': { Connected: ['good', 'connected'], Disconnected: ['bad', 'disconnected'] },
  credential: {
    Fresh: ['good', 'valid'],
    AwaitingProof: ['bad', 'expired, awaiting renewal'],
    Renewed: ['warn', 'renewed, connecting'],
  },
};

/** @param {Overview | undefined} overview @param {string} machine @returns {Status} */
function statusOf(overview, machine) {
  const names = overview?.machines[machine]?.states.flatMap((path) => path.split('.')) ?? [];
  if (overview === undefined || names[0] === undefined) return ['', 'unknown'];
  const [tone, words] = names.map((name) => MEANINGS[machine]?.[name]).find(Boolean) ?? [
    'warn',
    names[0].toLowerCase(),
  ];
  const leftMs = (overview.credentialExpiresAt ?? 0) - overview.at;
  return [tone, words === 'valid' && leftMs > 0 ? `valid for ${duration(leftMs)}` : words];
}

const TONES = { ok: 'good', low: 'warn', full: 'bad' };

/**
 * @param {Overview | undefined} overview @param {string | undefined} end @param {StoreRoom | undefined} room
 * @param {boolean} isRefused
 * @returns {[...Status, detail: string]}
 */
function verdictOf(overview, end, room, isRefused) {
  if (overview === undefined) {
    const again = 'After a restart, run "cotal inspect" again.';
    if (isRefused) return ['bad', 'This address is no longer valid', again];
    return end
      ? ['bad', 'The daemon has ended', `${end}. ${again}`]
      : ['bad', 'The daemon is gone, or does not answer', again];
  }
  if (overview.ready && room?.refusal !== undefined) {
    const { what, why } = room.refusal;
    return ['bad', capitalized(what), `${capitalized(why)}. "cotal doctor" says what to do.`];
  }
  if (overview.ready) return ['good', 'Delivering', 'Posts are being fanned out and handed off.'];
  if (overview.standsBy && statusOf(overview, 'broker-watch')[0] === 'good')
    return ['good', 'Standing by', 'Another daemon holds the lease. This one takes over when the lease is free.'];
  const { states = [], tags = [] } = overview.machines.daemon ?? {};
  return [
    'warn',
    'Not delivering',
    overview.why ?? (tags.includes('serving') ? 'Posts cannot be fanned out.' : states.join()),
  ];
}

/**
 * @param {Overview | undefined} overview undefined while the daemon does not answer
 * @param {import('./history.js').Standing | undefined} end its final state, if it was seen to end
 * @param {StoreRoom | undefined} room undefined while it is unknown
 * @param {boolean} isRefused whether the page's token is refused
 */
export function drawOverview(overview, end, room, isRefused) {
  const [tone, verdict, detail] = verdictOf(overview, end?.states[0], room, isRefused);
  update(the('verdict', HTMLElement), [make('h1', `status ${tone}`, verdict), make('p', 'faint', detail)]);
  const tags = (overview?.machines.daemon ?? end)?.tags ?? [];
  for (const phase of the('life', HTMLElement).querySelectorAll('span')) {
    const isLit = tags.includes(phase.textContent ?? '');
    phase.className = isLit ? tone : '';
    phase.ariaCurrent = String(isLit);
  }
  const { level, words: figures = 'unknown' } = (overview && room) ?? {};
  update(the('room-status', HTMLElement), [make('strong', `status ${level ? TONES[level] : ''}`, figures)]);
  for (const machine of Object.keys(MEANINGS)) {
    const [kind, words] = statusOf(overview, machine);
    update(the(`${machine}-status`, HTMLElement), [make('strong', `status ${kind}`, words)]);
  }
  // `#lease` alone could open the lease of a manager in the same process.
  const lease = overview?.machines.lease;
  if (lease !== undefined) the('lease-card', HTMLElement).setAttribute('href', `#lease/${lease.session}`);
}
