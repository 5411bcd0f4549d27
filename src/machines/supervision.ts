/**
 * The tree of actors: who starts whom, in which order, and what happens when a child ends. `diagrams/system.svg` is
 * drawn from this data.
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
  /** What it is responsible for, in a few words. */
  readonly about: string;
  /** What an item is, if there is one child for each. */
  readonly per?: string;
  /** In the order in which they start. They stop in reverse order. */
  readonly children?: readonly Supervised[];
}

/** The root of a tree of actors: a process, or an object in a hosted environment. */
export interface Root extends Supervised {
  readonly runsIn: string;
}

export const supervision: readonly Root[] = [
  {
    name: 'system',
    runsIn: 'the daemon process',
    restart: 'never',
    about: 'starts and ends the daemon',
    children: [
      { name: 'broker-watch', restart: 'never', about: 'decides when the broker is gone' },
      { name: 'credential', restart: 'never', about: 'renews the daemon’s credential' },
      {
        name: 'daemon',
        restart: 'never',
        about: 'start, service and stop, in order',
        children: [
          { name: 'lease', restart: 'never', about: 'only one daemon serves a space' },
          {
            name: 'registry',
            restart: 'always',
            about: 'runs the memberships that change',
            children: [
              { name: 'membership', restart: 'per-item', per: 'row in transition', about: 'join, catch-up, leave' },
            ],
          },
          { name: 'fanout', restart: 'always', about: 'turns posts into entries' },
          {
            name: 'reader',
            restart: 'always',
            about: 'runs lanes where something is pending',
            children: [
              { name: 'inventory', restart: 'always', about: 'reads the stores once for many lanes' },
              {
                name: 'lane',
                restart: 'per-item',
                per: 'member',
                about: 'turns entries into copies, until they are confirmed',
              },
            ],
          },
          { name: 'shared-lane', restart: 'always', about: 'serves all members that are up to date' },
          { name: 'rails', restart: 'always', about: 'answers requests' },
        ],
      },
      { name: 'timer-writer', restart: 'backoff', about: 'checkpoint timers' },
    ],
  },
  {
    name: 'manager',
    runsIn: 'the manager process',
    restart: 'never',
    about: 'lifecycles and credentials',
    children: [
      { name: 'name-wait', restart: 'per-item', per: 'first dial', about: 'waits until a host name resolves' },
      { name: 'rail-wait', restart: 'per-item', per: 'question', about: 'repeats a request until it is answered' },
      { name: 'store-proof', restart: 'never', about: 'compares the credential stores' },
      { name: 'gate-repair', restart: 'never', about: 'reopens an abandoned registration gate' },
      { name: 'registration', restart: 'never', about: 'registers this instance' },
      {
        name: 'family',
        restart: 'per-item',
        per: 'freeze',
        about: 'revokes and evicts previous holders',
        children: [{ name: 'eviction', restart: 'per-item', per: 'family', about: 'verifies that holders are gone' }],
      },
      { name: 'renewal', restart: 'always', about: 'signs standing credentials again' },
      { name: 'store-limit', restart: 'always', about: 'refuses posts before the store is full' },
      { name: 'retirement', restart: 'per-item', per: 'lifecycle', about: 'retires an agent' },
      { name: 'attach', restart: 'per-item', per: 'session', about: 'the credential of a session' },
    ],
  },
  {
    name: 'launcher',
    runsIn: 'cotal up, in the foreground',
    restart: 'never',
    about: 'broker, daemon, manager',
    children: [
      { name: 'restore', restart: 'never', about: 'loads the streams of a backup' },
      { name: 'rebuild', restart: 'never', about: 'brings back lost parts of the store' },
      { name: 'child', restart: 'backoff', about: 'keeps a process running' },
      { name: 'stop', restart: 'never', about: 'stops a process' },
    ],
  },
  {
    name: 'NodeDO',
    runsIn: 'workerd',
    restart: 'never',
    about: 'a hosted node',
    children: [
      { name: 'provider-socket', restart: 'per-item', per: 'socket', about: 'what a socket may do' },
      { name: 'provider-agent', restart: 'per-item', per: 'ready agent', about: 'readiness and replay on a socket' },
      { name: 'reaper', restart: 'always', about: 'schedules the search for silent sockets' },
    ],
  },
  {
    name: 'door',
    runsIn: 'any process, with --inspect or --http',
    restart: 'per-item',
    per: 'loopback port',
    about: 'the port of inspector and metrics',
  },
  {
    name: 'provider-link',
    runsIn: 'cotal provider',
    restart: 'per-item',
    per: 'hosted node',
    about: 'keeps a provider connected',
  },
  { name: 'worker', runsIn: 'cotal work', restart: 'never', about: 'runs a command for each post' },
  { name: 'adoption', runsIn: 'cotal adopt', restart: 'never', about: 'a workspace for a living space' },
  { name: 'repair-run', runsIn: 'cotal repair', restart: 'never', about: 'one step of a repair' },
  { name: 'inbox-call', runsIn: 'cotal mcp', restart: 'per-item', per: 'call', about: 'answer, cancel, confirm' },
  { name: 'question', runsIn: 'an agent', restart: 'per-item', per: 'ask', about: 'asks, and waits for a reply' },
  {
    name: 'client',
    runsIn: 'an agent',
    restart: 'never',
    about: 'opens and closes, in order',
    children: [
      { name: 'connection', restart: 'never', about: 'says when the broker can be relied on' },
      { name: 'reading', restart: 'never', about: 'when copies are pulled and go back' },
      { name: 'durable-membership', restart: 'per-item', per: 'channel', about: 'live first, durable when possible' },
    ],
  },
];
