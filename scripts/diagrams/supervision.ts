/**
 * The tree of actors: who starts whom, in which order, and what happens when a child ends. `diagrams/system.svg` is
 * drawn from this data, and a test compares it with the actors that run.
 */

/** What a parent does when a child ends. */
export type Restart =
  /** Restarts it. */
  | 'always'
  /** Restarts it with back-off. Its faults never reach the parent. */
  | 'backoff'
  /** Ends too. */
  | 'never'
  /** There is one child for each item; it starts and ends with the item. */
  | 'per-item';

export interface Supervised {
  /** Name of the machine in the catalogue, or of an actor that is not a state machine. */
  readonly name: string;
  readonly restart: Restart;
  /** What it does, in a few words. Its path tests are titled "the machine that …" with them. */
  readonly about: string;
  /** What an item is, if there is one child for each. */
  readonly per?: string;
  /** No actor runs it. Plain code does its work, and a test compares the two. */
  readonly isChartOnly?: boolean;
  /** In the order in which they start. They stop in reverse order. */
  readonly children?: readonly Supervised[];
}

/** A process, a library, or an object in a hosted environment. */
export interface Program {
  readonly name: string;
  /** The actors without a parent. One that has its children listed elsewhere has the same ones here. */
  readonly roots: readonly Supervised[];
}

const each = (name: string, per: string, about: string, ...children: Supervised[]): Supervised => ({
  ...{ name, restart: 'per-item', per, about },
  ...(children.length > 0 && { children }),
});
const alone = ({ children: _, ...actor }: Supervised): Supervised => actor;

const lease: Supervised = { name: 'lease', restart: 'never', about: 'lets only one process serve a space' };
const nameWait = each('name-wait', 'first dial', 'waits until a host name resolves');
const certificate = each('certificate', 'TLS broker', 'renews the broker’s certificate');
const stop = each('stop', 'process', 'stops a process of the mesh');
const railWait = each('rail-wait', 'question', 'repeats a request until the daemon answers');
const eviction = each('eviction', 'family', 'disconnects revoked clients, and verifies it', railWait);
const family = each('family', 'freeze', 'revokes credentials, and evicts their holders', eviction);
const gateRepair: Supervised = {
  name: 'gate-repair',
  restart: 'never',
  about: 'reopens a gate that a dead manager left frozen',
  children: [railWait, family],
};
const retirement = each('retirement', 'request', 'retires an agent', family);
const manager: Supervised = {
  name: 'manager',
  restart: 'backoff',
  about: 'orders the manager’s start, service and stop',
  children: [
    lease,
    {
      name: 'store-proof',
      restart: 'never',
      about: 'checks where the daemon reads its credential',
      children: [railWait],
    },
    gateRepair,
    {
      name: 'registration',
      restart: 'never',
      about: 'registers a manager, and shuts out the last one',
      children: [family],
    },
    { name: 'resumption', restart: 'always', about: 'finishes retirements that were interrupted' },
    { name: 'store-limit', restart: 'always', about: 'refuses posts before the store is full' },
    {
      name: 'renewal',
      restart: 'always',
      about: 'renews the daemon’s credentials in the manager',
      children: [railWait],
    },
    retirement,
    each('attach', 'session', 'issues and revokes a session’s credential', railWait),
  ],
};

export const supervision: readonly Program[] = [
  {
    name: 'cotal deliver, createDaemon',
    roots: [
      {
        name: 'system',
        restart: 'never',
        about: 'starts and ends the daemon',
        children: [
          { name: 'broker-watch', restart: 'never', about: 'decides when the broker is gone' },
          { name: 'credential', restart: 'never', about: 'renews the daemon’s credential' },
          {
            name: 'daemon',
            restart: 'never',
            about: 'orders the daemon’s start, service and stop',
            children: [
              lease,
              {
                name: 'registry',
                restart: 'always',
                about: 'runs the daemon’s joins and leaves',
                children: [
                  {
                    name: 'membership',
                    restart: 'per-item',
                    per: 'row in transition',
                    about: 'stores a join or leave, and catches up',
                  },
                ],
              },
              { name: 'fanout', restart: 'always', about: 'turns posts into entries' },
              {
                name: 'reader',
                restart: 'always',
                about: 'finds what is pending, and runs lanes',
                children: [
                  { name: 'scan', restart: 'always', about: 'reads the stores once for many lanes' },
                  {
                    name: 'lane',
                    restart: 'per-item',
                    per: 'member',
                    about: 'prepares one member for the hand-off',
                  },
                  { ...each('member', 'member', 'charts a member’s phases, and needs no actor'), isChartOnly: true },
                ],
              },
              { name: 'hand-off', restart: 'always', about: 'turns entries into copies, and removes confirmed ones' },
              { name: 'job-watch', restart: 'always', about: 'wakes waiting jobs, and cleans up after ended ones' },
              { name: 'rails', restart: 'always', about: 'answers requests to the daemon' },
            ],
          },
          { name: 'timer-writer', restart: 'backoff', about: 'arms the timers of workflows' },
        ],
      },
    ],
  },
  {
    name: 'cotal manager, openManager',
    roots: [
      nameWait,
      certificate,
      {
        name: 'host',
        restart: 'never',
        about: 'runs manager and daemon in one process',
        children: [
          {
            name: 'part',
            restart: 'never',
            about: 'starts an embedded daemon or manager again',
            children: [{ name: 'system', restart: 'backoff', about: 'starts and ends the daemon' }, manager],
          },
        ],
      },
      each('rail-wait', 'grant', 'tells the daemon of a changed grant'),
    ],
  },
  {
    name: 'bindDaemon',
    roots: [
      {
        name: 'invoked-daemon',
        restart: 'never',
        about: 'runs the daemon in a program’s actor system',
        children: [{ name: 'system', restart: 'never', about: 'starts and ends the daemon' }],
      },
    ],
  },
  { name: 'a command, while no manager answers', roots: [retirement, gateRepair, railWait].map(alone) },
  {
    name: 'cotal up',
    roots: [
      {
        name: 'launcher',
        restart: 'never',
        about: 'starts and stops broker, daemon and manager',
        children: [
          { name: 'child', restart: 'backoff', about: 'keeps the daemon or the manager running', children: [stop] },
          stop,
        ],
      },
      certificate,
      { name: 'preload', restart: 'never', about: 'fills the store before the broker starts' },
      { name: 'store-check', restart: 'never', about: 'sets damaged files aside before the broker starts' },
      { name: 'restore', restart: 'never', about: 'loads the streams of a backup' },
      { name: 'rebuild', restart: 'never', about: 'brings back lost parts of the store' },
      each('stop', 'leftover process', 'before a rebuild, or after a move'),
    ],
  },
  { name: 'cotal down', roots: [stop] },
  {
    name: 'cotal adopt',
    roots: [{ name: 'adoption', restart: 'never', about: 'makes a workspace for a running space' }],
  },
  {
    name: 'cotal cluster replace',
    roots: [{ name: 'replacement', restart: 'never', about: 'replaces a lost node of a cluster' }],
  },
  {
    name: 'an agent',
    roots: [
      {
        name: 'client',
        restart: 'never',
        about: 'opens and closes an agent’s client',
        children: [
          { name: 'connection', restart: 'never', about: 'tracks a client’s connection to the broker' },
          {
            name: 'posting',
            restart: 'never',
            about: 'keeps a burst of posts near the writer',
            children: [each('room-wait', 'limit', 'holds posts back until they fit')],
          },
          { name: 'reconnect-wait', restart: 'never', about: 'holds posts back while the connection is lost' },
          {
            name: 'reading',
            restart: 'never',
            about: 'pulls a client’s copies, and returns unread ones',
            children: [each('demand', 'read', 'asks the daemon whether more copies are coming')],
          },
          {
            name: 'durable-membership',
            restart: 'per-item',
            per: 'channel',
            about: 'joins a channel: live first, then durably',
          },
          each('question', 'ask', 'posts a question, and waits for the reply'),
          { ...each('job', 'direct post', 'charts a job’s states, and needs no actor'), isChartOnly: true },
          each(
            'work-pool',
            'work',
            'starts, drains and stops a worker’s slots',
            { name: 'intake', restart: 'never', about: 'confirms a worker’s unwanted posts by the page' },
            each('worker', 'slot', 'runs a handler or command for each post'),
          ),
        ],
      },
    ],
  },
  {
    name: 'cotal work, beside its agent',
    roots: [{ name: 'work-stop', restart: 'never', about: 'ends a worker’s runs at a signal' }],
  },
  {
    name: 'cotal history --follow',
    roots: [{ name: 'history-follow', restart: 'never', about: 'prints new posts, and outlasts outages' }],
  },
  {
    name: 'cotal mcp, beside its agent',
    roots: [each('inbox-call', 'call', 'answers an MCP inbox call, then confirms')],
  },
  {
    name: 'cotal listen, beside its agent',
    roots: [{ name: 'listener', restart: 'never', about: 'tells a session when posts are for it' }],
  },
  {
    name: 'cotal session, beside its listener',
    roots: [{ name: 'session', restart: 'never', about: 'runs an application, and wakes it' }],
  },
  {
    name: 'cotal provider',
    roots: [
      nameWait,
      each(
        'provider-link',
        'hosted node',
        'keeps a provider connected',
        each('bridge-rounds', 'mapped agent', 'paces a hosted agent’s way into the space'),
      ),
    ],
  },
  {
    name: 'workerd, cotal hosted serve',
    roots: [
      {
        name: 'NodeDO',
        restart: 'never',
        about: 'a node; steps its machines itself',
        children: [
          {
            name: 'provider-socket',
            restart: 'per-item',
            per: 'socket',
            about: 'decides what a provider’s socket may do',
          },
          {
            name: 'provider-agent',
            restart: 'per-item',
            per: 'ready agent',
            about: 'replays a hosted agent’s posts on a socket',
          },
          { name: 'reaper', restart: 'always', about: 'schedules the search for silent sockets' },
        ],
      },
    ],
  },
  {
    name: 'cotal repair',
    roots: [{ name: 'repair-run', restart: 'never', about: 'runs one step of a hosted database’s repair' }],
  },
  {
    name: 'any process, with --inspect or --http',
    roots: [each('door', 'port', 'serves the port of inspector and metrics')],
  },
];
