/** The worker of `cotal work`: the client's pool, with a process for each run. */

import type { Agent } from '../../client/client.ts';
import type { WorkListener } from '../../client/working/outcome.ts';
import type { Run, Runner } from '../../client/working/runner.ts';
import { postLabel } from '../../domain/client/addressed.ts';
import { idText } from '../../domain/terminal-text.ts';
import { dataOf } from '../../domain/wire/message.ts';
import { type CommandOptions, CommandRun } from './command-run.ts';
import { folderFollower } from './folder.ts';
import { watchMesh } from './mesh-watch.ts';
import { Orphans } from './orphans.ts';
import type { Outlet } from './outlet.ts';
import { pipesOrSockets } from './pipes.ts';

export interface WorkerOptions extends Omit<CommandOptions, 'orphans' | 'openPipes'> {
  readonly agent: Agent;
  readonly listener: WorkListener;
  /** No further run begins. */
  readonly drain: AbortSignal;
  readonly stdout: Outlet;
  readonly untilEmpty?: true | undefined;
}

/** With `--data`, a post without data gets this run. It starts no process and rejects the post, which parks it at once. */
const WITHOUT_DATA: Run = {
  ended: Promise.resolve({ type: 'run.rejected', reason: 'it has no data, which a worker with --data needs' }),
  durationMs: 0,
  diagnostics: '',
  silentChildren: [],
  overdue: () => new Promise(() => {}),
  terminate: async () => {},
  kill: async () => {},
  result: () => undefined,
  unposted: async () => {},
};

/**
 * Resolves after a stop, a drain or the last post.
 * @throws Plane3Error `work.command`, or what ends a read: `client.closed`, `client.no-durable`.
 */
export async function work(setting: WorkerOptions): Promise<void> {
  const { agent, rules, listener, replies, drain, stop, stdout, stderr, say } = setting;
  const orphans = new Orphans(rules.graceMs);
  const commandSetting = { ...setting, orphans, openPipes: pipesOrSockets(say) };
  const followFolder = folderFollower();
  const runner: Runner = {
    replies,
    // While the worker's own output is stalled, the posts stay free for other workers.
    ready: () => Promise.all([stdout.write(), stderr.write()]),
    start: (post, attempt) => {
      const { channel, seq, message } = post;
      if (setting.input === 'data' && dataOf(message) === undefined) return WITHOUT_DATA;
      const label = postLabel({ channel, seq, sender: message.from.id });
      say(`• ${label} of ${message.from.id}: attempt ${attempt} starts (${idText(message.id)})`);
      followFolder();
      return new CommandRun(commandSetting, post, attempt);
    },
  };
  const ended = new AbortController();
  void watchMesh(agent, say, ended.signal);
  try {
    await agent.workWith({ runner, rules, listener, drain, stop, untilEmpty: setting.untilEmpty && { say } });
  } finally {
    ended.abort();
    orphans.close();
  }
}
