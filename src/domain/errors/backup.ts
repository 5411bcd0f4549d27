import { defineErrors } from './define.ts';

export const backupErrors = defineErrors({
  'backup.failed': {
    kind: 'fatal',
    template: 'cannot back up to {path}: {reason}',
    help: 'The mesh and an existing file of that name are unchanged.',
  },
  'restore.file': {
    kind: 'refuse',
    template: 'cannot restore {path}: {reason}',
    help: 'Nothing was changed.',
  },
  'restore.occupied': {
    kind: 'refuse',
    template: 'cannot restore space {space}: {place} already has {what}',
    help: 'Nothing was changed. A restore overwrites nothing: use a new workspace (--root), and servers without this space. If only its workspace is lost, "cotal adopt" takes over the space on its servers.',
  },
  'restore.interrupted': {
    kind: 'refuse',
    template: 'the restore of space {space} was interrupted before it had replaced the signing keys',
    help: 'Nothing was loaded. Repeat your "cotal restore FILE", and then this command.',
  },
  'restore.failed': {
    kind: 'fatal',
    template: 'cannot load {stream} from the backup, which nats-server {version} made: {reason}',
    help: 'Correct the cause, then repeat this "cotal up": it continues the restore.',
  },
  'restore.slow-broker': {
    kind: 'fatal',
    template:
      'cannot load {stream} from the backup: the running broker syncs each post, and gives up when a part takes it 5 s ({reason})',
    help: 'Stop it with "cotal down --space NAME" for each space. Then repeat this "cotal up" before you start the others: it loads without those syncs, and starts the broker with its former durability.',
  },
  'restore.slow-servers': {
    kind: 'fatal',
    template:
      'cannot load {stream} from the backup: strict servers sync each post, and give up when a part takes them 5 s ({reason})',
    help: 'Repeat your "cotal cluster init" with --durability relaxed, copy the folders, restart one node at a time, and repeat this "cotal up". Then do all that again with --durability strict, and run "sync" on each machine while its node is stopped. Keep the backup until then: in every space on relaxed nodes, a power cut can lose recent posts and older pending posts, and bring back confirmed ones.',
  },
  'adopt.absent': {
    kind: 'refuse',
    template: 'the servers at {url} do not have space {space} of this backup',
    help: 'Nothing was changed. Name the servers on which it lives, or load the backup with "cotal restore".',
  },
  'adopt.occupied': {
    kind: 'refuse',
    template: 'cannot adopt space {space}: {root} already has {what}',
    help: 'Nothing was changed. Use a new workspace (--root).',
  },
  'adopt.failed': {
    kind: 'fatal',
    template: 'the adoption stopped while {step}: {reason}',
    help: 'The space keeps running. Correct the cause, then repeat this command: it continues.',
  },
});
