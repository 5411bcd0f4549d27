/** `cotal agent list`: lists the agents of the space, with their state and what they may read and post to. */
import { existsSync } from 'node:fs';
import { activeLedgers, postedBy } from '../../manager/post-rights.ts';
import { listAgents } from '../../manager/roster.ts';
import { agentFile } from '../../services/local/keys/agent-files.ts';
import { agentCredsPath } from '../../services/local/keys/mint.ts';
import { type Define, examples } from '../shared/frame.ts';
import { withConnection } from '../shared/open-mesh.ts';
import { printRows } from '../shared/table.ts';
import { listText } from './agent-add.ts';

const COLOURS = { active: 'green', incomplete: 'yellow', retiring: 'dim', retired: 'dim', unreadable: 'dim' } as const;

export const define: Define = (command, frame) => {
  command.action(
    frame.action(async (call) => {
      const { out } = call;
      const workspace = call.workspace();
      const { space } = workspace;
      const { agents, ledgers } = await withConnection(workspace, 'manager', async ({ connection }) => {
        const agents = await listAgents({ connection, space });
        const uids = new Set(agents.filter(({ read }) => read !== null).map(({ lifecycleUid }) => lifecycleUid));
        return { agents, ledgers: await activeLedgers({ connection, space }, uids) };
      });
      const rows = agents.map(({ principal, ...agent }) => {
        const path = agentCredsPath(workspace, principal);
        const creds = existsSync(path) ? path : null;
        const isActive = agent.state === 'active';
        const ledger = ledgers.get(agent.lifecycleUid ?? '') ?? [];
        const kept = ledger.some(({ post }) => post === undefined) ? agentFile(path)?.credential : undefined;
        const isCurrent = ledger.some(({ credentialId }) => credentialId === kept?.publicKey);
        const post = postedBy(ledger, isCurrent ? kept : undefined, space) ?? null;
        const posts = post === null ? '; unknown where it may post' : ` and post to ${listText(post)}`;
        const record = { name: principal.slice(principal.indexOf('.') + 1), principal, ...agent, post, creds };
        const cells = [
          out.paint('bold', principal),
          out.paint(COLOURS[agent.state], agent.state),
          agent.read === null
            ? isActive
              ? 'permissions unknown'
              : ''
            : `may read ${listText(agent.read)}${posts}${agent.direct ? '; takes direct posts' : ''}`,
          agent.state === 'incomplete'
            ? '(if nobody is adding it now, add it again; if that is refused, retire it first)'
            : isActive && creds === null
              ? '(its credential is not in this workspace)'
              : '',
        ];
        return { record, cells };
      });
      printRows(out, rows);
      if (agents.length === 0) out.text('no agents yet; add one with "cotal agent add NAME"');
      return 0;
    }),
  );
  examples(command, 'cotal agent list', 'cotal agent list --json');
};
