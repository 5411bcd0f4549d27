/** In a container whose command is `cotal up`, a second `up` is refused and `down` ends the container. So advice differs there. */

import { upLockPath } from '../services/local/processes/mesh-locks.ts';
import { environmentOf } from '../services/local/processes/processes.ts';
import { holderOf } from '../services/local/processes/reservation.ts';

/** Set by `deploy/entrypoint.sh`, and by `bin/cotal` as a first process. */
const MARKS = ['COTAL_ENTRYPOINT=1', 'COTAL_INIT=1'];

/** @param pid Of a running `cotal` command. */
export const isContainerCommand = (pid: number): boolean => environmentOf(pid).some((each) => MARKS.includes(each));

export const RESTART_CONTAINER = '"docker restart CONTAINER"';

/** For an `up` that was refused. Undefined unless the command of a container has the workspace. */
export function containerHelp(root: string): string | undefined {
  const holder = holderOf(upLockPath(root));
  if (holder === undefined || holder.host !== undefined || !isContainerCommand(holder.pid)) return undefined;
  return `Nothing was changed. That is the command of this container, so restart it from outside: ${RESTART_CONTAINER}. To change an option, add it to the container's command, and create the container again: "docker compose up --detach mesh". If it is still starting or loading a backup, let it finish first.`;
}
