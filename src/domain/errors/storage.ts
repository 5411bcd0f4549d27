import { defineErrors } from './define.ts';

/** Errors of the limits of a store, and of the commands that show and free it. */
export const storageErrors = defineErrors({
  'number.size': {
    kind: 'refuse',
    exit: 64,
    template: '{name} must be a size of at least {least}, or "off", not "{input}"',
    help: 'Nothing was changed. Examples: 500M   20GiB   1.5TB',
  },
  'number.retain': {
    kind: 'refuse',
    exit: 64,
    template: '--retain must be a duration with its unit, of at least 1s, or "off", not "{input}"',
    help: 'Nothing was changed. Examples: 12h   30d   8w',
  },
  'purge.ambiguous': {
    kind: 'refuse',
    template: 'several posts have the number {post}: of {found}',
    help: 'Nothing was removed. Add --channel or --sender, or --id for a hosted message.',
  },
  'purge.no-daemon': {
    kind: 'retry',
    template: 'cannot take posts from their members: {reason}',
    help: 'Nothing was removed. Start the delivery daemon of this version with "cotal up --detach".',
  },
  'purge.unfinished': {
    kind: 'retry',
    template: 'the purge is not finished: {reason}',
    help: 'Members may still get some of the posts. Check the mesh with "cotal doctor", then run the command again.',
  },
  'store.unanswered': {
    kind: 'retry',
    template: 'a request to the store failed: {reason}',
    help: 'Find the problem with "cotal doctor", then run the command again.',
  },
});
