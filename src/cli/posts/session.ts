/** `cotal session`: starts an AI application as an agent, so that the posts for that agent reach it. */
import { resolve } from 'node:path';
import { applicationOf, gemini } from '../../connectors/session/applications.ts';
import {
  geminiEntry,
  geminiEntryFault,
  geminiSettingsPath,
  hasGeminiEntry,
} from '../../connectors/session/gemini-entry.ts';
import { SessionNotices } from '../../connectors/session/notices.ts';
import { runSession, type SessionOptions } from '../../connectors/session/session.ts';
import { accountOf } from '../../domain/auth/claims.ts';
import { readIdentity } from '../../domain/client/agent-identity.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { principalOf } from '../../domain/names.ts';
import { findMesh } from '../../services/local/broker/mesh-registry.ts';
import { agentCredsPath, openCreds } from '../../services/local/keys/mint.ts';
import { whyNotRunnable } from '../../services/local/processes/runnable.ts';
import { exported, isAgentFile } from '../shared/as-agent.ts';
import type { ExitCode } from '../shared/failure.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { principalNamed } from '../shared/open-mesh.ts';
import { sessionRootVariables } from '../shared/session-root.ts';
import { listenerAs, maxWakesOption } from './listen.ts';

interface Options {
  readonly as: string;
  readonly maxWakes: number;
}

const ABOUT = `
The application is claude, codex or gemini. It gets the tools of "cotal mcp",
and a notice when posts are for the agent. None of its settings is written.
For other applications there is "cotal listen".`;

export const define: Define = (command, frame) => {
  command
    .usage('--as <name> [options] -- <application...>')
    .argument('<application...>', 'the application and its arguments')
    .requiredOption('--as <name>', 'the agent that the application acts as')
    .addOption(maxWakesOption())
    .action(
      frame.action<[words: string[], options: Options]>(async (call, words, { as, maxWakes }) => {
        // Without it, an option of the application could be taken for one of ours.
        if (process.argv.at(-words.length - 1) !== '--') {
          throw new Plane3Error('cli.usage', {
            reason: 'the application goes last, after "--"',
            command: 'cotal session',
          });
        }
        const [program = ''] = words;
        const application = applicationOf(program);
        const reason = whyNotRunnable(program);
        if (reason !== undefined) throw new Plane3Error('session.program', { program, reason });
        const { agent, place } = agentOf(call, as);
        if (application === gemini) checkGeminiEntry(call, { agent, place });
        const notices = new SessionNotices((own) => listenerAs(call, as, { maxWakes, ...own }));
        const say = (line: string): void => call.out.remark(line);
        const variables = sessionRootVariables(place.root);
        return (await runSession({ agent, application, command: words, place, variables, notices, say })) as ExitCode;
      }),
    );
  command.addHelpText('after', ABOUT);
  examples(command, 'cotal session --as ann -- claude', 'cotal session --as bob -- codex resume --last');
};

/** Prints the entry if the settings have none, or a faulty one. @throws Plane3Error `session.entry` for none. */
function checkGeminiEntry({ out }: Call, { agent, place }: ReturnType<typeof agentOf>): void {
  const entry = geminiEntry({ root: process.cwd(), space: agent.space, ...place });
  const text = JSON.stringify(entry, undefined, 2);
  if (!hasGeminiEntry()) {
    out.answer({ entry }, text);
    throw new Plane3Error('session.entry', { path: geminiSettingsPath(), principal: agent.principal });
  }
  const fault = geminiEntryFault();
  if (fault !== undefined) out.remark(`${text}\n! ${fault}; the current entry is above`);
}

/** Reads the agent from its credential, so that a session can start while the mesh is down. */
function agentOf(
  call: Call,
  as: string,
): { agent: SessionOptions['agent'] & { space: string }; place: SessionOptions['place'] } {
  const workspace = isAgentFile(as) ? undefined : call.workspace();
  const record = workspace && findMesh(workspace);
  if (record !== undefined && record.accountKey === undefined) throw new Plane3Error('mesh.open', record);
  const path = workspace ? agentCredsPath(workspace, principalNamed(as, workspace)) : resolve(as);
  const claims = (workspace ? openCreds(path) : exported(path).credential)?.claims;
  const identity = claims && readIdentity(claims);
  if (!claims || !identity) throw new Plane3Error('agent.no-credential', { name: as, path });
  const { space, member } = identity;
  return {
    agent: { account: accountOf(claims), principal: principalOf(member), space },
    place: workspace ? { as, ...workspace } : { as: path },
  };
}
