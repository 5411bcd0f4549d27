/** What to do about failed checks: one line for each, the first step first. */

import { brokerLog } from '../../services/local/broker/broker.ts';
import { isStandby } from '../../services/local/broker/saved-settings.ts';
import { isStopped, logPath } from '../../services/local/processes/process-record.ts';
import { forContainer, isContainerCommand } from '../container.ts';
import { lossesPath } from '../rebuild/losses.ts';
import { type Fact, type FactOptions, hostIn } from './fact.ts';
import { floodAdvice } from './flood-fact.ts';
import { forForeground, startAlone } from './foreground.ts';
import { roomAdvice } from './room-fact.ts';
import { UNDER_WAY_FACT } from './under-way.ts';

interface Advice {
  readonly about: RegExp;
  readonly say: string;
  /** Hide this advice while one of these checks fails too, because fixing that one comes first. */
  readonly after?: RegExp;
}

const FIX = 'issue the credentials again with "cotal doctor --fix"';

const RENEW_NODES =
  'renew the certificates in the workspace with "cotal cluster init --out nodes", copy the files, and restart one node at a time (docs/repairing.md#something-expires)';
const NODES: Advice = {
  about: /^cluster\./,
  say: 'start the nodes that do not answer: "nats-server -c nats.conf" in their folders; an election takes up to 10 s; for one that is lost for good, see docs/repairing.md#a-node-is-down',
};

const NODES_OFF =
  'make room on the disks of the nodes whose JetStream is off, and restart them: docs/repairing.md#a-nodes-disk-is-full';

const NODES_OVER =
  'restart no further node; give those that cannot write more room, and restart them: docs/repairing.md#a-nodes-disk-is-full';

const MORE_FILES = 'raise the hard limit of open files (ulimit -n, LimitNOFILE)';

const CLOCK = 'set the clock that is wrong, and check again: the machines of a mesh may differ by five minutes';

const WAIT =
  'let it finish, and check again; that takes longer if it has to load a backup, rebuild a part of the store, or wait for a lease';

const UNKNOWN =
  'the checks with "?" could not be made, for the reason beside each; that shows no fault, and the mesh may only be busy: check again';

const FOR_STANDBY: readonly Advice[] = [
  { about: /^certificate\.nodes$/, after: /^credential\./, say: RENEW_NODES },
  NODES,
  {
    about: /^(credential\.|certificate\.authority$)/,
    say: 'write this folder again in the workspace, with "cotal cluster standby", and copy it here',
  },
  { about: /^delivery\.(process|lease)$/, say: 'unless it is running, start the daemon: "cotal deliver --standby"' },
];

const upIn = (facts: readonly Fact[]): { pid: number } | undefined =>
  facts.find(({ name }) => name === 'up.process')?.value as { pid: number } | undefined;

const adviceAt = ({ root, space }: FactOptions, facts: readonly Fact[]): readonly Advice[] => {
  const log = (what: 'delivery' | 'manager') => logPath({ root, what, space });
  /** A process needs no second start if it is starting, or if an `up` in the foreground is about to replace it. */
  const unlessStarting = (what: 'delivery' | 'manager', say: string): string => {
    const { record, starting = [] } = Object(facts.find(({ name }) => name === `${what}.process`)?.value);
    if (starting.length > 0)
      return `${what} is starting (pid ${starting.join(', ')}), and may have to wait for a lease: check again; if that lasts, the reason is in ${log(what)}`;
    const up = upIn(facts);
    if (up === undefined || record === undefined) return say;
    if (isStopped({ root, what, space }))
      return isContainerCommand(up.pid)
        ? say
        : `run ${startAlone(what)} in another terminal, or restart the mesh with "cotal down" and "cotal up"`;
    return `if the mesh in the foreground (pid ${up.pid}) ran ${what}, it starts it again once the old lease has expired: check again; otherwise ${say}`;
  };
  const lacksFiles = facts.some(({ name, words }) => name === 'store.writes' && words.includes('too many open files'));
  return [
    { about: /^broker\.process$/, say: 'start the mesh with "cotal up"' },
    {
      about: /^certificate\.authority$/,
      say: 'renew the authority: that of the workspace with "cotal doctor --fix", your own in the file of --tls-ca (docs/repairing.md#something-expires)',
    },
    {
      about: /^certificate\.server$/,
      after: /^broker\.process$/,
      say: 'renew the certificate with "cotal up"; if it is your own, replace its files, then "cotal down" and "cotal up"',
    },
    {
      about: /^certificate\.nodes$/,
      say: RENEW_NODES,
    },
    NODES,
    {
      about: /^broker\.answers$/,
      after: /^(broker\.process|cluster\.nodes|certificate\.server)$/,
      say: `restart the mesh with "cotal down" and "cotal up"; the broker's log is ${brokerLog(root, space)}`,
    },
    {
      about: /^timers\.firing$/,
      say: 'unless its machine has just woken, restart the broker: "cotal down" and "cotal up", or one node of a cluster at a time',
    },
    {
      about: /^mesh\.record$/,
      say: 'run "cotal up" to record this mesh again; if a file under meshes/ is damaged, move it away first',
    },
    {
      about: /^space\.accounts$/,
      say: 'move the space to two accounts: stop its broker, daemon and manager ("cotal down", for every space of this workspace), then "cotal up"; for a broker that you start yourself, see docs/reference/upgrades.md#to-020',
    },
    {
      about: /^store\.space$/,
      after: /^broker\.(process|answers)$/,
      say: roomAdvice(facts),
    },
    {
      about: /^store\.history$/,
      after: /^(broker\.|(delivery|manager)\.process$)/,
      say: 'unless the daemon is still fanning out a burst, restart the manager with this version: "cotal down manager", then "cotal up"',
    },
    {
      about: /^revocations\.room$/,
      after: /^broker\./,
      say: 'make room with "cotal agent resign"; it names the files to export again',
    },
    { about: /^revocations\.sent$/, after: /^broker\./, say: 'send them to the broker with "cotal doctor --fix"' },
    {
      about: /^agents\.known$/,
      after: /^(broker\.|cluster\.|store\.(layout|content))/,
      say: 'shut each of them out with "cotal agent retire NAME", or with "cotal agent rotate NAME" if "cotal agent list" has that name as active',
    },
    {
      about: /^agents\.retired$/,
      after: /^(broker\.|cluster\.|store\.(layout|content))/,
      say: 'a manager finishes retirements while a daemon serves; "cotal agent retire NAME" does it now, or says why it cannot',
    },
    {
      about: /^agents\.connections$/,
      after: /^(broker|cluster)\./,
      say: `at the limit, no further agent can connect: restart the program that leaks connections, or shut it out with "cotal agent retire NAME"; if all are needed, ${MORE_FILES}, and restart the mesh with "cotal down" and "cotal up"`,
    },
    {
      about: /^agents\.added$/,
      after: /^(broker\.|cluster\.|store\.(layout|content))/,
      say: 'repeat that "cotal agent add", or finish it with "cotal doctor --fix"',
    },
    { about: /^agents\.rotated$/, after: /^(broker|cluster)\./, say: 'finish the rotation with "cotal doctor --fix"' },
    {
      about: /^agents\.accepted$/,
      after: /^(broker\.|cluster\.|agents\.rotated)/,
      say: 'if this is an older copy of the workspace, use the current one; otherwise repeat the "cotal agent grant" that was interrupted, or issue a new credential with "cotal agent rotate NAME"',
    },
    {
      about: /^agents\.resigned$/,
      after: /^(broker|cluster)\./,
      say: 'restart the agents with their new files, then refuse the earlier ones with "cotal agent resign --drop-old"',
    },
    {
      about: /^store\.writes$/,
      say: `${lacksFiles ? `${MORE_FILES} or close connections, then` : 'once there is free space on the disk,'} restart the mesh with "cotal down" and "cotal up --detach" (in a cluster, that node): a stopped stream accepts writes again only after that`,
    },
    {
      about: /^store\.(layout|content)$/,
      say: 'run "cotal up" to create what is missing and rebuild its content; settings that differ are never changed automatically: use the original options, or a new workspace',
    },
    {
      about: /^store\.lost$/,
      say: `this could not be rebuilt; it is reported for 24 hours, or until you delete ${lossesPath({ root, space })}`,
      after: /^store\.content$/,
    },
    {
      about: /^credential\.delivery$/,
      after: /^(broker|delivery)\.process$/,
      say: FIX,
    },
    { about: /^credential\.(observer|evictor)$/, say: FIX },
    {
      about: /^delivery\.process$/,
      after: /^broker\.process$/,
      say: unlessStarting(
        'delivery',
        `start the delivery daemon with "cotal up" (after a crash, or while a standby serves: "cotal up --standby"); if it ended by itself, the reason is in ${log('delivery')}`,
      ),
    },
    {
      about: /^delivery\.(lease|responder|rail)$/,
      after: /^(broker|delivery)\.process$/,
      say: `the delivery daemon is running but not serving; the reason is in ${log('delivery')}`,
    },
    {
      about: /^manager\.process$/,
      after: /^broker\.process$/,
      say: unlessStarting(
        'manager',
        `start the manager with "cotal up" (or do without one: "cotal up --no-manager"); if it ended by itself, the reason is in ${log('manager')}`,
      ),
    },
    {
      about: /^manager\.(lease|rail)$/,
      after: /^(broker|manager)\.process$/,
      say: `the manager is running but not serving; the reason is in ${log('manager')}`,
    },
    {
      about: /^delivery\.shortfall$/,
      say: 'these members have too many pending posts: stop the sender that filled their quota, let them read their inbox ("cotal inbox"), or raise the quota ("cotal up --detach --quota N"); "cotal history" shows what they missed; this is reported until they have caught up',
    },
    {
      about: /^delivery\.blocked$/,
      say: 'these members get no later post until they confirm what they have read: repair their handlers, or print and confirm the posts with "cotal inbox --as NAME"',
    },
    {
      about: /^delivery\.stalled$/,
      say: 'these workers go on by themselves once the reason is gone; if it is not the store or a limit, restart the worker, which may run that post again',
    },
    {
      about: /^delivery\.paused$/,
      say: '"cotal parked" shows why their posts fail: mend that, and restart the worker if it is not to wait for the end of its pause',
    },
    {
      about: /^delivery\.outcomes$/,
      after: /^(broker\.|cluster\.|delivery\.(process|lease|responder|rail))/,
      say: 'these requests go on, and this is reported until they end; to have later outcomes kept, give the store more room, or split the work into several jobs',
    },
    {
      about: /^delivery\.parked$/,
      say: 'the work on these posts has failed: "cotal parked" shows why, and retries or drops them',
    },
    {
      about: /^hosted\.links$/,
      say: 'the hosted server keeps the messages; docs/provider-plane.md#a-link-is-down-or-stuck says what to do. If a link has ended for good, delete its note',
    },
    {
      about: /^delivery\.invalid$/,
      say: 'correct these fields in the senders (docs/reference/protocol.md has their types), and post again; this check fails for an hour after the last invalid post',
    },
    {
      about: /^delivery\.discarded$/,
      say: 'these posts are lost to members that were offline, because their sender got a whole --history ahead of the daemon while no manager of this version kept them; send them again, and run a manager ("cotal up"), or raise --history',
    },
  ];
};

/**
 * Only failed checks get advice. They usually explain the unknown ones, which otherwise get one common line.
 * A flood fails no check, and gets advice all the same.
 */
export function adviceFor(facts: readonly Fact[], workspace: FactOptions): string[] {
  const wrong = facts.filter(({ ok }) => ok === false);
  const isUnknown = wrong.length === 0 && facts.some(({ ok }) => ok === null);
  if (wrong.some(({ name }) => name === 'broker.clock')) return [CLOCK];
  const underWay = facts.find(({ name }) => name === UNDER_WAY_FACT);
  if (underWay && (isUnknown || wrong.length > 0)) return [`${underWay.words}: ${WAIT}`];
  if (facts.some(({ name, ok }) => name === 'cluster.disks' && ok === false)) return [NODES_OVER];
  const host = hostIn(facts);
  if (host !== undefined && wrong.some(({ name }) => name === 'broker.answers')) {
    return [`run this in the container of the mesh (host ${host}), or in one that shares its network`];
  }
  const nodes = facts.find(({ name }) => name === 'cluster.nodes')?.value;
  const { size = 0, online = [], off = [] } = (nodes ?? {}) as { size?: number; online?: string[]; off?: string[] };
  const first = off.length === 0 ? [] : [NODES_OFF, ...(online.length + off.length < size ? [NODES.say] : [])];
  // Without a majority, most other checks fail for that reason.
  if (first.length > 0 && online.length <= size / 2) return first;
  const concerns = (about: RegExp | undefined) => about !== undefined && wrong.some(({ name }) => about.test(name));
  const others = (isStandby(workspace.root) ? FOR_STANDBY : adviceAt(workspace, facts))
    .filter((each) => concerns(each.about) && !concerns(each.after) && (each !== NODES || first.length === 0))
    .map(({ say }) => say);
  const up = upIn(facts);
  const advice = [...new Set([...first, ...(isUnknown ? [UNKNOWN] : others), ...floodAdvice(facts)])];
  if (up === undefined) return advice;
  return isContainerCommand(up.pid) ? advice.map(forContainer) : advice.map((line) => forForeground(line, up.pid));
}
