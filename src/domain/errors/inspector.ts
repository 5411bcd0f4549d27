import { defineErrors } from './define.ts';

/** Errors of the inspector, the recordings and the metrics. */
export const inspectorErrors = defineErrors({
  'inspect.none': {
    kind: 'refuse',
    template: 'no process of space {space} in {root} is running with --inspect',
    help: 'Start the mesh with "cotal up --detach --inspect". If it is running, "cotal down" comes first. If your program embeds the manager or the daemon, give it the option inspectorPort instead.',
  },
  'inspect.other': {
    kind: 'refuse',
    template: '{what} is not running with --inspect in space {space}, only: {running}',
    help: 'Choose one of those, or restart {what} with --inspect.',
  },
  'record.file': {
    kind: 'refuse',
    template: 'cannot write the recording {path}: {reason}',
    help: 'Nothing was started. Name a file that does not exist yet, in an existing directory.',
  },
  'replay.file': {
    kind: 'refuse',
    template: 'cannot replay {path}: {reason}',
    help: '"cotal deliver --record FILE" makes a recording.',
  },
});
