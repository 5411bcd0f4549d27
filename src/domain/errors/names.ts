import { defineErrors } from './define.ts';

/** Errors for names, channels, patterns and numbers that are not valid. */
export const nameErrors = defineErrors({
  'name.space': {
    kind: 'refuse',
    exit: 64,
    template: '"{input}" is not a valid space: use 1 to 64 letters (A-Z, a-z), digits, _ or -',
    help: 'Nothing was changed.',
  },
  'name.token': {
    kind: 'refuse',
    exit: 64,
    template: '"{input}" is not a valid name: use 1 to 64 letters (A-Z, a-z), digits or _',
    help: 'Nothing was changed.',
  },
  'name.principal': {
    kind: 'refuse',
    exit: 64,
    template: '"{input}" is not a valid principal: use owner.actor, each 1 to 64 letters (A-Z, a-z), digits or _',
    help: 'Example: local.alice',
  },
  'name.channel': {
    kind: 'refuse',
    exit: 64,
    template:
      '"{input}" is not a valid channel: use letters (A-Z, a-z), digits, _ and -, with single dots between the parts, at most 4096 characters',
    help: 'Nothing was sent. Example: team.general',
  },
  'name.channel.wildcard': {
    kind: 'refuse',
    exit: 64,
    template: '"{input}" is a pattern, but a single channel is needed here',
    help: 'Nothing was changed. Patterns are for permissions (--read and --post) and for searching the history.',
  },
  'name.pattern': {
    kind: 'refuse',
    exit: 64,
    template:
      '"{input}" is not a valid channel pattern: "*" stands for one whole part, ">" at the end for all that follow',
    help: "Quote patterns in a shell. Examples: team.general   'team.*'   'team.>'",
  },
  'number.duration': {
    kind: 'refuse',
    exit: 64,
    template: '{name} must be a duration from {least} to {most} {unit}, not "{input}"',
    help: 'Nothing was changed. Examples: 500ms   30s   5m   1h30m   2d',
  },
  'number.positive': {
    kind: 'refuse',
    exit: 64,
    template: '{name} must be a whole number from {least} to {most}, not "{input}"',
    help: 'Nothing was changed.',
  },
});
