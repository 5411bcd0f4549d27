// @ts-check
/** The strip above a chart that has the machine's main path, with the present phase lit. */
import { make, the, update } from './element.js';

/** A phase is a tag, or the name of a state. @type {Record<string, string>} */
const PATHS = {
  daemon: 'Starting → LeaseHeld → Serving → BrokerGone / CredExpired',
  'provider-link': 'Disconnected → TransportConnected → Registering → Ready / BackingOff',
};

/** @param {string | undefined} machine @param {import('./history.js').Standing | undefined} standing */
export function drawPhases(machine, standing) {
  const words = PATHS[machine ?? '']?.split(' ') ?? [];
  const { tags = [], states = [] } = standing ?? {};
  const present = [...tags, ...states.flatMap((path) => path.split('.'))];
  /** @param {string} name */
  const phase = (name) => Object.assign(make('span', '', name), { ariaCurrent: String(present.includes(name)) });
  const strip = the('phases', HTMLElement);
  strip.hidden = words.length === 0;
  update(
    strip,
    words.map((word) => (/\w/.test(word) ? phase(word) : new Text(word))),
  );
}
