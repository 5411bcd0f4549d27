import { defineErrors } from './define.ts';

/** Errors of `cotal session`. */
export const sessionErrors = defineErrors({
  'session.application': {
    kind: 'refuse',
    exit: 64,
    template: 'cannot start a session of "{program}"; the known applications are {known}',
    help: 'Nothing was started. Give another application "cotal mcp", and wake it with the lines of "cotal listen".',
  },
  'session.program': {
    kind: 'refuse',
    template: 'cannot run "{program}": {reason}',
    help: 'Nothing was started. Install the application, or give its path.',
  },
  'session.taken': {
    kind: 'refuse',
    template: '{principal} already has a session on this machine',
    help: 'Nothing was started. Quit that session, or give this one an agent of its own with "cotal agent add".',
  },
  'session.elsewhere': {
    kind: 'refuse',
    template: 'this command runs in {directory}, but "cotal session" has set COTAL_ROOT to {root}',
    help: 'Nothing was changed. Say which workspace you mean: --root {directory} for the one here, or --root {root} for that of the session.',
  },
  'session.entry': {
    kind: 'refuse',
    template: 'Gemini CLI needs the entry above in {path}',
    help: 'Nothing was started. Add it there, in place of an older "plane3" server, and run this command again. It serves the sessions of all agents; outside of a session, its tools act as {principal}.',
  },
});
