/** `cotal agent list`: lists the agents of the space, with their state and what they may read. */
import { existsSync } from 'node:fs';
import { listAgents } from '../../manager/roster.ts';
import { agentCredsPath } from '../../services/local/mint.ts';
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
      const agents = await withConnection(workspace, 'manager', ({ connection }) =>
        listAgents({ connection, space: workspace.space }),
      );
      const rows = agents.map(({ principal, ...agent }) => {
        const path = agentCredsPath(workspace, principal);
        const creds = existsSync(path) ? path : null;
        const isActive = agent.state === 'active';
        const record = { name: principal.slice(principal.indexOf('.') + 1), principal, ...agent, creds };
        const cells = [
          out.paint('bold', principal),
          out.paint(COLOURS[agent.state], agent.state),
          agent.read === null
            ? isActive
              ? 'permissions unknown'
              : ''
            : `may read ${listText(agent.read)}${agent.direct ? '; takes direct posts' : ''}`,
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
