/** Runs a command as an agent, with its credential from this workspace or from the file of `cotal agent export`. */

import { existsSync } from 'node:fs';
import { type Agent, type AgentOptions, connectAgent } from '../../client/client.ts';
import { type CredsFile, damaged, readCredsFile } from '../../client/creds-file.ts';
import { passingOn } from '../../client/tracing/tracing.ts';
import { traceInVariables } from '../../domain/client/trace.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { type LogName, logCatalogue, operatorLine } from '../../domain/log-events/catalogue.ts';
import { readIfThere } from '../../services/local/workspace/files.ts';
import { exportedRoot } from '../../services/local/workspace/joined-channels.ts';
import type { Journal } from '../../services/ports.ts';
import type { Call } from './frame.ts';
import { actorNamed, agentCreds, isOpen } from './open-mesh.ts';
import type { Output } from './output.ts';
import { brokerOf, type Workspace } from './workspace.ts';

/** Generous, so that a short-lived process on a busy machine does not mistake its own slowness for a missing answer. */
const TIMEOUT_MS = 10_000;

/** The option with which a command's posts carry the trace context of its variables. */
export const inheritedTrace = (): Partial<AgentOptions> => ({ tracing: passingOn(traceInVariables(process.env)) });

/** Whether the value of `--as` is the path of an exported file, and not the name of an agent. */
export const isAgentFile = (name: string): boolean => name.includes('/') || (name.includes('.') && existsSync(name));

/** Connects as the agent, runs `work`, and disconnects. */
export async function asAgent<T>(
  call: Call,
  name: string,
  work: (agent: Agent, workspace: Workspace) => Promise<T>,
  more: Partial<AgentOptions> = {},
): Promise<T> {
  const { agent, workspace } = await connectAs(call, name, more);
  try {
    return await work(agent, workspace);
  } finally {
    await agent.close();
  }
}

/** @param name Of an agent, or the path of its file. `place` is where its joined channels are remembered. */
async function connectAs(
  call: Call,
  name: string,
  more: Partial<AgentOptions> = {},
): Promise<{ agent: Agent; workspace: Workspace }> {
  const usual = { journal: warningsOf(call.out), defaultTimeoutMs: TIMEOUT_MS, tracing: passingOn(undefined), ...more };
  if (isAgentFile(name)) {
    const agent = await connectAgent({ creds: () => exported(name).text, ...usual }).catch((error: unknown) => {
      const isOfFile = error instanceof Plane3Error && error.is('credential.unreadable');
      throw isOfFile ? new Plane3Error('credential.unreadable', { ...error.facts, path: name }) : error;
    });
    return { agent, workspace: { root: exportedRoot(), space: agent.space } };
  }
  const workspace = call.workspace();
  const address = brokerOf(workspace);
  const agent = await connectAgent({
    url: address.url,
    ...(isOpen(address)
      ? { open: { space: workspace.space, name: actorNamed(name) } }
      : { creds: () => agentCreds(workspace, name, address) }),
    ...(address.tls === undefined ? {} : { tls: address.tls }),
    ...usual,
  });
  return { agent, workspace };
}

/** Reads a file of `cotal agent export`. */
export function exported(path: string): CredsFile {
  const text = readIfThere(path, 1);
  if (text === undefined) throw new Plane3Error('credential.unreadable', { path, reason: 'there is no such file' });
  const file = readCredsFile(text, path);
  if (file.broker === undefined) throw damaged(path, 'it lacks the line "Servers:" that "cotal agent export" writes');
  return file;
}

/** Events that the command's own output already covers. */
const ANSWERED: readonly LogName[] = ['client.unestablished', 'client.durable', 'client.left', 'client.ignored'];

/** Prints log events as remarks. `all` includes those that the output of a short command already covers. */
export function warningsOf(out: Pick<Output, 'remark'>, all = false): Journal {
  return {
    tell: (event, ...[facts]) => {
      const line = operatorLine(event, (facts ?? {}) as never);
      const wanted = all || (logCatalogue[event].level !== 'info' && !ANSWERED.includes(event));
      if (line !== undefined && wanted) out.remark(line, { event, ...facts });
    },
  };
}

/** For a command that has its own words for an absent daemon. */
export function warningsBesidesDaemon(out: Pick<Output, 'remark'>): Journal {
  const { tell } = warningsOf(out);
  return { tell: (event, ...facts) => void (event !== 'client.plane-not-ready' && tell(event, ...facts)) };
}
