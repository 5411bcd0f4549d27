/** Warns of grants that can read the direct posts of another agent. */
import { directChannel } from '../../domain/client/direct.ts';
import { coveredByAny } from '../../domain/names.ts';
import { listAgents } from '../../manager/roster.ts';
import { withConnection } from '../shared/open-mesh.ts';
import type { Output } from '../shared/output.ts';
import type { Workspace } from '../shared/workspace.ts';

const MOST_NAMES = 5;
const namesOf = (agents: readonly { principal: string }[]): string =>
  agents
    .slice(0, MOST_NAMES)
    .map(({ principal }) => principal)
    .join(', ') + (agents.length > MOST_NAMES ? ` and ${agents.length - MOST_NAMES} more` : '');

/** @param agent As it is after the change, which a failure here does not undo. */
export async function warnOfReaders(
  out: Output,
  workspace: Workspace,
  { principal, read, direct }: { principal: string; read: readonly string[]; direct: boolean },
): Promise<void> {
  if (!direct && !read.some((pattern) => /^(>|(to|\*)\.[^.]+)$/.test(pattern))) return;
  const { space } = workspace;
  const agents = await withConnection(workspace, 'manager', ({ connection }) =>
    listAgents({ connection, space }),
  ).catch(() => out.remark('! cannot tell who may read direct posts; "cotal agent list" shows the grants'));
  const others = (agents ?? []).filter((other) => other.principal !== principal);
  const exposed = others.filter((other) => other.direct && coveredByAny(read, directChannel(other.principal)));
  const readers = others.filter((other) => direct && coveredByAny(other.read ?? [], directChannel(principal)));
  if (exposed.length > 0) out.remark(`! ${principal} may read the direct posts for ${namesOf(exposed)}`);
  if (readers.length > 0) out.remark(`! ${namesOf(readers)} may read the direct posts for ${principal}`);
}
