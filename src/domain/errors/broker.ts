import { defineErrors } from './define.ts';

/** Errors of the broker: its binary, process, store and credentials; and of the files of a workspace. */
export const brokerErrors = defineErrors({
  'broker.no-binary': {
    kind: 'fatal',
    template: 'cannot find or download nats-server {need} or newer; tried: {tried}',
    help: 'Nothing was started. Install nats-server and set COTAL_NATS_SERVER to its path.',
  },
  'broker.binary-unusable': {
    kind: 'refuse',
    template: 'COTAL_NATS_SERVER is {path}, which cannot be run as nats-server: {reason}',
    help: 'Nothing was started. Correct COTAL_NATS_SERVER, or unset it to have nats-server found or downloaded automatically.',
  },
  'broker.binary-too-old': {
    kind: 'refuse',
    template: 'COTAL_NATS_SERVER is {path}, which is nats-server {version}; at least {need} is required',
    help: 'Nothing was started. Set it to a newer version, or unset it to have nats-server found or downloaded automatically.',
  },
  'up.old-format': {
    kind: 'refuse',
    template: 'the store of space {space} has an old format, and cannot be converted while a daemon holds its lease',
    help: 'No daemon was started. Stop every standby, run "cotal down", and start the mesh again. The lease of a daemon that has crashed ends within 30 s.',
  },
  'up.one-account': {
    kind: 'refuse',
    template:
      'space {space} has one account, in which any agent can delete the streams, and cannot be converted {when}',
    help: 'No daemon was started. {steps}',
  },
  'up.two-stores': {
    kind: 'refuse',
    template: 'space {space} has streams both in {from} and in {to}',
    help: 'No stream was changed. The first folder belongs to the account that the space was moved from. Move the one that you do not want out of the store, then run "cotal up".',
  },
  'up.keys-lost': {
    kind: 'refuse',
    template: 'this workspace has a mesh, but its keys are missing: {path}',
    help: 'Nothing was changed. Only these keys open its store, so put the folder .cotal/auth back. A backup of any age has them too: run "cotal restore FILE --root NEW --keep-credentials" for each space, and copy what is missing from NEW/.cotal/auth. For a new mesh, use another workspace (--root).',
  },
  'up.settings-lost': {
    kind: 'refuse',
    template: 'this workspace has a mesh, but its settings are missing: {path}',
    help: 'Nothing was changed. Put that file back. Or run "cotal down", write the following into it, and give the next "cotal up --detach" all its former options, such as --server, --replicas, --tls-cert, --history, --quota and --retain: {known}',
  },
  'auth.missing': {
    kind: 'refuse',
    template: 'there are no keys for {what} in {path}',
    help: 'Nothing was changed. Start the mesh with "cotal up --detach" first, or name another workspace with --root.',
  },
  'file.unreadable': {
    kind: 'refuse',
    template: 'cannot read {path}: {reason}',
    help: 'The file was not changed. Correct the cause, or restore the file from a backup. Keep all of .cotal/auth: only its keys open the store.',
  },
  'file.unwritable': {
    kind: 'fatal',
    template: 'cannot write {path}: {reason}',
    help: 'The previous content was kept. Free some disk space (ENOSPC, EDQUOT) or correct the permissions (EACCES, EROFS), then run the command again.',
  },
  'system.refused': {
    kind: 'fatal',
    template: 'the system refused: {reason}',
    help: 'Correct the path or its permissions, or free some disk space. Then run the command again.',
  },
  'file.locked': {
    kind: 'retry',
    template: '{path} is locked by process {pid}{where}',
    help: 'Nothing was changed. Try again when that process has finished.',
  },
  'batch.size': {
    kind: 'refuse',
    template: 'a batch cannot have {count} messages, only 1 to {most}',
    help: 'Nothing was sent.',
  },
  'credential.bad-seed': {
    kind: 'refuse',
    template: 'the seed in the credential is invalid',
    help: 'Nothing was sent. Issue the credential again.',
  },
  'credential.unreadable': {
    kind: 'refuse',
    template: 'cannot read the credential {path}: {reason}',
    help: 'Nothing was sent. If the file is a copy, copy it again, whole and as a file. Otherwise issue the credential again.',
  },
  'credential.too-large': {
    kind: 'refuse',
    template: 'the credential of {name} would be {bytes} bytes; the broker accepts at most {limit}',
    help: 'Nothing was changed. Use fewer or shorter patterns.',
  },
});
