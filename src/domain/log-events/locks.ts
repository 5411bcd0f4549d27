import { defineEvents } from './define.ts';

/** Log events about the locks that keep two containers from sharing a store. */
export const lockEvents = defineEvents({
  'up.standing-by': {
    level: 'info',
    line: '• up: the mesh runs in another container or on another machine (host {host}); standing by until it has ended',
    meaning: 'With `--standby`, `up` changes nothing meanwhile, and then takes over. A signal ends the wait.',
  },
  'up.unlocked': {
    level: 'warn',
    line: '! up: the store is not locked ({reason}); start no second container on this workspace',
    meaning:
      'The mesh runs. But an `up` in another container would start a second broker on its store, and posts would be lost.',
  },
});
