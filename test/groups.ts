/**
 * Which tests `npm test` runs, and which only `npm run test:full`. A file belongs to the first group that names it. A file
 * that needs a broker is long unless the group `scenarios` names it.
 */
import {
  chromium,
  containers,
  disks,
  type Need,
  namespaces,
  otherUsers,
  programs,
  registry,
  relayBrokers,
} from './support/needs.ts';

export interface Group {
  readonly name: string;
  /** Only `npm run test:full` runs it. */
  readonly long?: boolean;
  readonly needs?: readonly Need[];
  /** Test files, as patterns below `test/` without the ending `.test.ts`. */
  readonly files?: readonly string[];
  /** Its files need no broker and change no global state, so they share a process. */
  readonly pure?: boolean;
  /** Its files need a broker, and they too share a process: see `support/shared-file.ts`. */
  readonly shared?: boolean;
  /** The commands of `support/from-bundle.cjs` start from a bundle of the same source. */
  readonly bundled?: boolean;
  /** Its files use `vi.mock`. That needs Vitest's loader, which reports every import to the main process. */
  readonly mocks?: boolean;
  /** Command lines. Each counts as one test. */
  readonly commands?: readonly string[];
  /** Its commands depend on the day, not on the commit. What they find is printed and fails nothing. */
  readonly advisory?: boolean;
}

const script = (line: string): string => `node --conditions=plane3-source scripts/${line}`;

export const groups: readonly Group[] = [
  {
    name: 'mounts',
    long: true,
    bundled: true,
    needs: [disks],
    files: [
      'cli/store/{flood,full-disk}',
      'cli/{cluster/full-node,posts/full-output,damage/power-cut}',
      'integration/launcher/disks',
      'integration/nats/small-disk',
      'scripts/bootstrap',
      'torture/disk',
    ],
  },
  {
    name: 'clusters',
    long: true,
    bundled: true,
    needs: [programs('git')],
    files: [
      '**/cluster',
      'cli/cluster/*',
      'cli/backup/backup',
      'integration/daemon/late-commit',
      'integration/nats/replicas',
    ],
  },
  {
    name: 'deploy',
    long: true,
    bundled: true,
    needs: [programs('prometheus', 'promtool', 'systemd-analyze', 'rsync')],
    files: ['deploy/**/*'],
  },
  { name: 'containers', long: true, bundled: true, needs: [containers], files: ['containers/locks'] },
  {
    name: 'image',
    long: true,
    needs: [containers, disks, programs('buildah', 'mmdebstrap', 'docker-compose'), registry],
    files: ['containers/image'],
  },
  { name: 'users', long: true, bundled: true, needs: [otherUsers, containers, disks], files: ['cli/mesh/other-users'] },
  { name: 'torture', long: true, bundled: true, needs: [disks], files: ['torture/{plants,random,scripts}'] },
  { name: 'clocks', long: true, bundled: true, needs: [programs('cc')], files: ['clocks/**/*'] },
  { name: 'browser', long: true, bundled: true, needs: [chromium, programs('cc')], files: ['browser/**/*'] },
  { name: 'relay', long: true, bundled: true, needs: [relayBrokers], files: ['provider/relay/**/*'] },
  { name: 'portable', long: true, bundled: true, needs: [programs('ps', 'lsof')], files: ['cli/mesh/portable'] },
  {
    name: 'shells',
    long: true,
    bundled: true,
    needs: [programs('tmux', 'zsh', 'fish')],
    files: ['cli/tools/completion'],
  },
  {
    name: 'installs',
    long: true,
    needs: [programs('git'), registry, chromium],
    files: ['cli/package/package{,-managers}', 'scripts/{fresh-clone,prepare}'],
  },
  { name: 'applications', long: true, needs: [registry, namespaces, programs('tmux')], files: ['applications/**/*'] },
  { name: 'charts', long: true, pure: true, files: ['paths/live-and-drawn'] },
  { name: 'generated', long: true, pure: true, files: ['scripts/{diagrams,libraries}'] },
  { name: 'mutants', long: true, pure: true, files: ['unit/reader/member-mutants'] },
  { name: 'audit', long: true, advisory: true, commands: [script('audit.ts')] },

  { name: 'lint', commands: ['biome check --error-on-warnings .', script('arrows.ts')] },
  {
    name: 'types',
    // At Go's default, tsc spends a third of its time collecting garbage.
    commands: ['.', 'src/provider/cloudflare', 'src/inspector/page'].map(
      (path) => `env GOGC=400 tsc -p ${path} --singleThreaded`,
    ),
  },
  { name: 'unit', pure: true, files: ['{unit,contract,scripts}/**/*'] },
  { name: 'paths', pure: true, files: ['paths/**/*'] },
  {
    name: 'scenarios',
    files: [
      // The specification: "The three pieces, and why a trusted reader".
      'integration/{daemon/story,reader/authorization,registry/interval,writer/mentions,auth/permissions}',
      'integration/{reader/access,nats/kept-rows,auth/wider-subscriptions}',
      // The real store: every port that stores or removes entries, a backup, and a store that has gone back.
      'integration/{nats/store-contract,nats/hosted-entries,nats/duplicate-ids,client/rolled-back}',
      'cli/backup/restore-story',
      // Data beyond each limit that splits a read or a write, whole and damaged.
      'integration/nats/{size-limits,damaged-copies,deleted-last}',
      // "Where it runs".
      'integration/{daemon/daemon,daemon/expired-lease,manager/rail-wait,manager/both-accounts}',
      // The RFC: its acceptance list on workerd and on Node.js, the link, and the repair.
      'provider/{acceptance-workerd,acceptance-in-process,link-alone}',
      'integration/provider/repair',
      // The three uses: as a daemon, embedded by a manager, and reviewed in the inspector.
      'cli/mesh/story',
      'integration/{daemon/embedded,manager/example,inspector/inspector}',
      // A team that talks in channels.
      'cli/posts/{talk,whom}',
      // Open sessions that ask each other.
      'cli/mcp/session-story',
      // The README's examples.
      'cli/manual/readme',
      // What the last release stored.
      'released/{plain,recordings}',
    ],
  },

  {
    name: 'mocks',
    long: true,
    bundled: true,
    mocks: true,
    files: [
      'cli/{agents/ask-retirement,damage/kept-posts,tools/torture-flags}',
      'integration/{daemon/stop-handover,provider/link-settings}',
    ],
  },
  { name: 'model', long: true, bundled: true, files: ['{model,torture}/**/*'] },
  {
    // These files measure their process, or change it for good.
    name: 'alone',
    long: true,
    bundled: true,
    needs: [programs('git', 'openssl', 'prlimit')],
    files: [
      'cli/{library/ignored,work/stalled}',
      'integration/client/{busy-start,poor-line}',
      'integration/daemon/{cost,history-cost,job-number,job-search,kept-children,lease,neighbours,orphans,request-cost}',
      'integration/{embedding/*,inspector/tree,manager/process,reader/addressed,reader/growth}',
    ],
  },
  {
    name: 'cli',
    long: true,
    bundled: true,
    shared: true,
    needs: [programs('git', 'jq', 'openssl', 'prlimit', 'script', 'python3', 'strace')],
    files: ['{cli,released}/**/*'],
  },
  { name: 'provider', long: true, bundled: true, shared: true, files: ['provider/**/*'] },
  {
    name: 'integration',
    long: true,
    bundled: true,
    shared: true,
    needs: [programs('git', 'openssl', 'prlimit')],
    files: ['integration/**/*'],
  },
];

export const patternsOf = ({ files = [] }: Group): string[] => files.map((pattern) => `test/${pattern}.test.ts`);
