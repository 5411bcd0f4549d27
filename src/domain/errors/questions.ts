import { defineErrors } from './define.ts';

/** Errors of `cotal ask` and `agent.ask()`. */
export const questionErrors = defineErrors({
  'ask.timeout': {
    kind: 'retry',
    exit: 124,
    template: 'no reply to {id} came on {channel} within {seconds} s{doubt}',
    help: 'The question stays. To wait again without asking twice, ask with the same id: --id {id}',
  },
  'ask.denied': {
    kind: 'refuse',
    template: '{member} may not read {channel}, so it would not see a reply',
    help: '"cotal agent grant {member} --read PATTERNS" sets the channels that it may read.',
  },
  'ask.deaf': {
    kind: 'retry',
    template: '{member} cannot listen for a reply on {channel}: {reason}',
    help: 'Check the mesh with "cotal doctor", then ask again with the same id.',
  },
  'ask.wait': {
    kind: 'refuse',
    template: 'waitMs must be a number from 0 to {most}, not {input}',
    help: 'Nothing was sent.',
  },
});
