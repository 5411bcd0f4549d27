import { defineErrors } from './define.ts';

/** Errors of `cotal up`, `cotal down` and `cotal doctor`. */
export const launcherErrors = defineErrors({
  'up.not-started': {
    kind: 'refuse',
    template: 'the mesh for a test did not start: {reason}',
    help: 'Its folder was removed. {advice}',
  },
  'up.port-in-use': {
    kind: 'refuse',
    template: 'another program is using port {port} on {host}',
    help: 'Nothing was started. Stop that program, or choose another port with --port (0 for any free one).',
  },
  'up.history-uncopied': {
    kind: 'retry',
    template: '--history {history} could remove posts that no daemon has fanned out yet; there are up to {count}',
    help: 'No limit was changed. Run "cotal up" without --history first, and lower it once the daemon has caught up.',
  },
  'up.broker-too-old': {
    kind: 'refuse',
    template: 'the broker at {url} is nats-server {version}; at least {need} is required',
    help: 'Nothing was changed. If "cotal up" has started that broker, run "cotal down", unset COTAL_NATS_SERVER, and run "cotal up" again. Otherwise restart each server with a newer nats-server, one at a time.',
  },
  'up.leaky-grants': {
    kind: 'refuse',
    template:
      'before nats-server {need}, these agents could also hear all deeper channels: {agents}; cannot find or download {need} or newer; tried: {tried}',
    help: 'Nothing was started. Install nats-server {need} or later on PATH. Or start the mesh with COTAL_NATS_SERVER set to the path of an older one, and name each channel in these grants: "cotal agent grant NAME --read CHANNEL,CHANNEL".',
  },
  'up.broker-exited': {
    kind: 'fatal',
    template: 'nats-server exited immediately ({cause}): {lines}; log: {log}',
    help: 'Nothing was left running.',
  },
  'up.broker-silent': {
    kind: 'fatal',
    template: 'nats-server does not answer: {why}; log: {log}',
    help: 'Nothing else was started. If it hangs, stop it with "cotal down broker".',
  },
  'up.store-stopped': {
    kind: 'refuse',
    template: 'the broker (process {pid}) no longer accepts writes to {stopped}',
    help: 'Nothing was changed. Free some space on the disk of .cotal/broker/store (after "too many open files", raise that limit), then run "cotal down" and "cotal up": a stopped stream accepts writes again only after the broker is restarted.',
  },
  'up.store-in-use': {
    kind: 'refuse',
    template:
      'nats-server (process {pid}) has the store of this workspace open, but was started with {config}, which was moved, deleted or belongs to another workspace',
    help: 'Nothing was started. Stop that broker with "cotal down", then run "cotal up" again.',
  },
  'up.elsewhere': {
    kind: 'refuse',
    template: 'the mesh of this workspace runs in another container or on another machine (host {host})',
    help: 'Nothing was changed. Stop it there first; "cotal up --standby" waits for that, and then takes over.',
  },
  'up.store-denied': {
    kind: 'refuse',
    template: 'the broker could not read and write {path}',
    help: 'Nothing was changed. Run "{chmod}", and then "cotal up" again.',
  },
  'up.store-unread': {
    kind: 'fatal',
    template: 'cannot check or rebuild the store: {reason}',
    help: 'Correct the cause, then run "cotal up" again: it continues an unfinished rebuild.',
  },
  'up.rebuild-served': {
    kind: 'refuse',
    template: 'cannot rebuild the store while another delivery daemon of space {space} is connected',
    help: 'Nothing was rebuilt. Stop the daemons outside this workspace, standbys and programs that embed a part too, then run "cotal up" again.',
  },
  'up.damaged-embedded': {
    kind: 'refuse',
    template:
      'files of {streams} are damaged, and cannot be mended while process {pid} embeds a daemon or manager of space {space}',
    help: 'Nothing was changed. Stop that program, and repeat this command. To start on the damaged files instead, set {variable}=off; posts may then be lost, and narrowed grants may come back.',
  },
  'up.damaged-unrecorded': {
    kind: 'refuse',
    template: 'files of {streams} are damaged, and their rebuild cannot be recorded: {reason}',
    help: 'Nothing was changed. Make losses.json readable, and repeat this command. Delete that file only if you cannot, because it records earlier losses and any unfinished rebuild. Before you delete it, rename your last backup, or the next backup may replace that one.',
  },
  'up.differs': {
    kind: 'refuse',
    template: 'space {space} was created with other settings: {differences}',
    help: 'Nothing was changed: an existing space keeps these settings, unless you give --history or --quota. Omit the options, or start a new mesh with them in another workspace (--root).',
  },
  'up.provision': {
    kind: 'fatal',
    template: 'the broker did not create {what}: {reason}',
    help: 'Everything created before was kept. Correct the cause, then run the command again.',
  },
  'up.running-otherwise': {
    kind: 'refuse',
    template: 'the broker is already running with {setting} {have}, not {wanted}',
    help: 'Nothing was changed. To change it, run "cotal down", then "cotal up" with this option.',
  },
  'up.mode': {
    kind: 'refuse',
    template: 'the mesh in {root} is {have}, not {wanted}',
    help: 'Nothing was changed. Name another workspace with --root.',
  },
  'up.open-tls': {
    kind: 'refuse',
    exit: 64,
    template: 'an open mesh cannot use TLS: it is meant for one user on one machine',
    help: 'Nothing was started.',
  },
  'down.busy': {
    kind: 'refuse',
    template: 'process {pid} is already stopping {target}',
    help: 'Wait until it has finished.',
  },
  'down.elsewhere': {
    kind: 'refuse',
    template: 'the mesh of this workspace runs in another container or on another machine (host {host})',
    help: 'Nothing was changed. Stop that container, or run "cotal down" in it.',
  },
  'down.needed': {
    kind: 'refuse',
    template: 'the broker is still needed by {names}',
    help: 'Nothing was stopped. "cotal down" stops everything in the right order.',
  },
  'down.survived': {
    kind: 'fatal',
    template: '{target} (process {pid}) is still running after SIGKILL',
    help: 'Its record and credential were kept. Check the process itself, for example for a hanging disk.',
  },
  'down.failed': {
    kind: 'fatal',
    template: 'cannot stop {target}: {reason}',
    help: 'Its record and credential were kept.',
  },
});
