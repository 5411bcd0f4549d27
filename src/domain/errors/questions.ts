import { defineErrors } from './define.ts';

/** Errors of `cotal ask` and `agent.ask()`, and of direct posts. */
export const questionErrors = defineErrors({
  'ask.timeout': {
    kind: 'retry',
    exit: 124,
    template: 'no reply to {id} came on {channel} within {seconds} s{doubt}',
    help: 'The question stays; if a worker has parked it, "cotal parked" shows why. To wait again without asking twice, ask with the same id: --id {id}',
  },
  'ask.unanswered': {
    kind: 'refuse',
    exit: 69,
    template: '{id} gets no reply: {name} {what}',
    help: '{advice} To have it run anew, ask with another id.',
  },
  'job.malformed': {
    kind: 'refuse',
    template: 'a job is named by its recipient ("to") and an id that is not empty',
    help: 'Nothing was changed. Give the id that the post or the question has.',
  },
  'direct.off': {
    kind: 'refuse',
    template: '{principal} may not use direct posts',
    help: 'Nothing was sent. "cotal agent grant {principal} --direct" allows them; export an agent again after that.',
  },
  'direct.unknown': {
    kind: 'refuse',
    template: 'cannot post to {name}: {reason}',
    help: 'Nothing was sent. "cotal agent list" shows who takes direct posts, and "cotal agent grant NAME --direct" lets an agent take them.',
  },
  'direct.whom': {
    kind: 'refuse',
    template: 'cannot tell whom a reply on {channel} is for: {reason}',
    help: 'Nothing was sent. Name the asker with "to" instead of a channel.',
  },
  'direct.taken': {
    kind: 'refuse',
    template: '{principal} cannot take direct posts: {channel} is the channel of {other}',
    help: 'Choose another name, or free this one with "cotal agent grant {other} --no-direct".',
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
