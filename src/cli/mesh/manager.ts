/** `cotal manager`: runs the manager in the foreground. It logs to stderr and to the log file of its space. */
import { Option } from 'commander';
import { describeError, Plane3Error } from '../../domain/errors/catalogue.ts';
import { areAmong } from '../../domain/servers.ts';
import { openManager } from '../../embedding/open-manager.ts';
import { reportEnd } from '../../launcher/end-report.ts';
import { clearStopped, isStopped, logPath } from '../../services/local/processes/process-record.ts';
import type { AskedHttp } from '../../services/local/workspace/http-addresses.ts';
import type { ExitCode } from '../shared/failure.ts';
import { portOf, urls } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { journalOf } from '../shared/journal.ts';
import { isOpen } from '../shared/open-mesh.ts';
import { httpFlag, inspectFlag, inspectPort, recordFlag } from '../shared/watching.ts';
import { brokerOf } from '../shared/workspace.ts';
import { httpOrOff } from './http-flags.ts';

interface ManagerFlags {
  readonly server?: string;
  readonly tls?: boolean;
  readonly standby?: boolean;
  readonly launched?: string;
  readonly inspect?: number | true;
  readonly http?: AskedHttp;
  readonly record?: string;
}

export const define: Define = (command, frame) => {
  command
    .option(
      '--server <url>',
      'address of the broker, or several with commas (default: that of the mesh on this machine)',
      urls,
    )
    .option('--tls', 'require TLS (always required if the mesh was started with it)')
    .option('--standby', 'if another manager is serving, wait and take over when it ends')
    .option(inspectFlag, 'allow "cotal inspect", on this port (default: any free one)', portOf('--inspect'))
    .option(
      httpFlag,
      'serve /metrics, /healthz and /readyz here; a port alone is for this machine only',
      httpOrOff('--http'),
    )
    .option(
      recordFlag,
      'record every step of the state machines in a new file, for "cotal replay"; without message texts and tokens',
    )
    .addOption(new Option('--launched <incarnation>').hideHelp());
  command.action(
    frame.action(async (call, flags: ManagerFlags): Promise<ExitCode> => {
      const workspace = call.workspace();
      const { root, space } = workspace;
      const name = { root, what: 'manager', space } as const;
      const journal = journalOf('manager', logPath(name));
      const { launched, server } = flags;
      if (launched === undefined) clearStopped(name);
      else if (isStopped(name)) return 0;
      const stopped = call.stopped();
      try {
        const address = brokerOf(workspace, server);
        if (isOpen(address)) throw new Plane3Error('mesh.open', { space });
        if (server !== undefined && !areAmong(server, address.url)) {
          throw new Plane3Error('start.server', { input: server, space, recorded: address.url });
        }
        const manager = await openManager({
          root,
          space,
          url: address.url,
          tls: address.tls ?? (flags.tls === true ? {} : undefined),
          journal,
          // If `cotal up` started this manager, wait for the lease of one that was killed: it expires within seconds.
          standby: flags.standby === true || launched !== undefined,
          // `cotal up` or systemd starts the process again.
          restarts: false,
          signals: false,
          incarnation: launched,
          inspectorPort: inspectPort(flags.inspect),
          http: flags.http === 'off' ? undefined : flags.http,
          record: flags.record,
        });
        const stop = () => manager.stop(String(stopped.reason));
        stopped.addEventListener('abort', stop);
        if (stopped.aborted) stop();
        const ended = await manager.run();
        if (ended.help !== '') call.out.remark(`  ${ended.help}`);
        if (launched !== undefined) reportEnd(ended);
        else if (ended.end === 'lease-refused')
          call.out.remark('  Another manager already serves this space. With --standby, this one waits to take over.');
        return ended.code;
      } catch (error) {
        if (error instanceof Plane3Error && error.is('record.file')) throw error;
        const { message } = describeError(error);
        journal.tell('manager.refused', { message });
        if (launched !== undefined) reportEnd({ end: 'refused', message });
        if (!(error instanceof Plane3Error)) return 1;
        call.out.remark(`  ${error.help}`);
        return error.exit === 64 ? 64 : 1;
      }
    }),
  );
  examples(
    command,
    'cotal manager --space main',
    'cotal manager --space main --root /srv/mesh --standby',
    'cotal manager --inspect --http 9465',
  );
};
