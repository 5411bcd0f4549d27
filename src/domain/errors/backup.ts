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
    help: 'Nothing was changed. A restore overwrites nothing: use a new workspace (--root), and servers without this space.',
  },
  'restore.failed': {
    kind: 'fatal',
    template: 'cannot load {stream} from the backup, which nats-server {version} made: {reason}',
    help: 'Correct the cause, then repeat this "cotal up": it continues the restore.',
  },
});
