/** `cotal timer list`: lists timers that are set or have fired, and counts requests that no daemon has handled yet. */

import { inboxPrefix } from '../../domain/auth/permissions.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { describeFailure } from '../../services/nats/connection/driver-errors.ts';
import { Timers } from '../../services/timers/timers.ts';
import { type Define, examples } from '../shared/frame.ts';
import { withConnection } from '../shared/open-mesh.ts';
import { plural, printRows } from '../shared/table.ts';

export const define: Define = (command, frame) => {
  command.action(
    frame.action(async (call) => {
      const { out } = call;
      const workspace = call.workspace();
      const listed = await withConnection(workspace, 'scheduler', ({ connection, credential }) =>
        new Timers({ connection, inboxPrefix: inboxPrefix(credential.publicKey), space: workspace.space }).list(),
      );
      if (listed.kind !== 'read') throw new Plane3Error('timer.list', { reason: describeFailure(listed) });
      const rows = listed.timers.map(({ name, state, timer }) => {
        const { endpoint, instance, epoch, timerId } = name;
        const record = { ...name, state, generation: timer?.generation ?? null, deadline: timer?.deadline ?? null };
        const cells = [
          out.paint('bold', timerId),
          state,
          timer === undefined ? 'invalid' : new Date(timer.deadline).toISOString(),
          out.paint('dim', `${endpoint}.${instance}.${epoch}, generation ${timer?.generation ?? 'unknown'}`),
        ];
        return { record, cells };
      });
      printRows(out, rows);
      out.answer(
        { timers: listed.timers.length, waiting: listed.waiting },
        `${plural(listed.timers.length, 'timer')}${listed.waiting === 0 ? '' : `, ${plural(listed.waiting, 'request')} waiting for a delivery daemon`}`,
      );
      return 0;
    }),
  );
  examples(command, 'cotal timer list', 'cotal timer list --json');
};
