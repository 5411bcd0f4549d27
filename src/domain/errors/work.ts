import { defineErrors } from './define.ts';

/** Errors of workers and parked posts. */
export const workErrors = defineErrors({
  'work.command': {
    kind: 'refuse',
    template: 'cannot run "{name}": {reason}',
    help: 'No post was used up. Give the program and each argument as a word of its own; for a line of shell, use sh -c.',
  },
  'work.mute': {
    kind: 'refuse',
    template: '{member} may post to no channel, so it cannot reply',
    help: 'No post was taken. "cotal agent grant {member} --post PATTERNS" sets the channels that it may post to.',
  },
});
