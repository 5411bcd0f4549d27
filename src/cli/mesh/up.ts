/**
 * `cotal up`: starts broker, delivery daemon and manager, in the foreground until it is stopped, or in the background.
 */

import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { AskedSettings, MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { type AdvertisedAddress, parseAdvertised, parseServers, refuseLogin } from '../../domain/servers.ts';
import { durationWords } from '../../domain/times.ts';
import { containerHelp } from '../../launcher/container.ts';
import { createUp, type UpReport } from '../../launcher/up.ts';
import { refuseOtherOwner } from '../../services/local/broker/broker-owner.ts';
import { settingsIfReadable } from '../../services/local/broker/saved-settings.ts';
import { maskInherited } from '../../services/local/processes/inherited-descriptors.ts';
import { logPath } from '../../services/local/processes/process-record.ts';
import { type AskedHttp, httpAddresses } from '../../services/local/workspace/http-addresses.ts';
import type { Journal } from '../../services/ports.ts';
import { adviceInWorkspace } from '../shared/command-text.ts';
import type { ExitCode } from '../shared/failure.ts';
import { integerIn, list, listenHost, nonEmpty, oneOf, portOf, urls } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { journalOf } from '../shared/journal.ts';
import { Progress } from '../shared/progress.ts';
import { httpFlag, httpText, inspectFlag, inspectPort, watched } from '../shared/watching.ts';
import { httpOrOff } from './http-flags.ts';
import { addStoreFlags, type StoreFlags, storeLimitsOf } from './store-flags.ts';

interface UpFlags extends StoreFlags {
  readonly detach?: boolean;
  readonly standby?: boolean;
  readonly open?: boolean;
  readonly host?: string;
  readonly port?: number;
  readonly advertise?: readonly AdvertisedAddress[];
  readonly server?: string;
  readonly tls?: boolean;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsCa?: string;
  readonly delivery: boolean;
  readonly manager: boolean;
  readonly replicas?: number;
  readonly durability?: MeshSettings['durability'];
  readonly history?: number;
  readonly quota?: number;
  readonly inspect?: number | true;
  readonly http?: AskedHttp;
  readonly managerHttp?: AskedHttp;
}

function advertised(text: string, before: readonly AdvertisedAddress[] = []): AdvertisedAddress[] {
  const names = nonEmpty('--advertise')(text.trim());
  if (names.toLowerCase() === 'off') return [];
  const addresses = list(refuseLogin(names)).map(parseAdvertised);
  const mistyped = addresses.find(({ host }) => /^[\d.]+$|:/.test(host) && isIP(host) === 0);
  if (mistyped !== undefined) throw new Plane3Error('server.address', { input: mistyped.host });
  return [...before, ...addresses];
}

/** `bin/cotal` sets the variable when it stays as the init of a container. */
const isOnlyProcess = (): boolean => process.ppid === 1 && process.env.COTAL_INIT === '1';

/** COTAL_TLS is a variable of `deploy/entrypoint.sh`. */
const TLS_STAYS =
  '! COTAL_TLS=off has no effect: this mesh has TLS, which its exported files require; only a new workspace can do without';

export const define: Define = (command, frame) => {
  command
    .option('-d, --detach', 'run in the background; return once everything is ready')
    .option(
      '--standby',
      'wait for another container that runs this mesh, or for the lease of a crashed daemon; stand by for one that serves',
    )
    .option('--open', 'a mesh without accounts, for trying things out: live messages only, nothing is stored')
    .option('--host <address>', 'address to listen on (first start: 127.0.0.1)', listenHost)
    .option('--port <n>', 'port of the broker, 0 for any free one (first start: 4222)', portOf('--port'))
    .option(
      '--advertise <names>',
      'how other machines reach the broker: HOST[:PORT],… or off; the certificate gets all, exported files the first (first start: off)',
      advertised,
    )
    .option('--server <urls>', 'start no broker, and use these servers: URL,URL,URL (see "cotal cluster init")', urls)
    .option('--tls', 'require TLS, with a certificate authority created for this mesh')
    .option(
      '--tls-cert <file>',
      'require TLS, with your own certificate, which must name --host; off returns to that of --tls',
      nonEmpty('--tls-cert'),
    )
    .option('--tls-key <file>', 'the key of that certificate', nonEmpty('--tls-key'))
    .option(
      '--tls-ca <file>',
      "the authority of the broker's certificate, if the system does not know it; off forgets it",
      nonEmpty('--tls-ca'),
    )
    .option(
      '--no-delivery',
      'do not start a delivery daemon, because your program runs it; a manager waits 60 s for it',
    )
    .option('--no-manager', 'do not start a manager; nothing renews the daily credential of the daemon then')
    .option(
      '--replicas <n>',
      'nodes that store each message (first start: 3 on three or more nodes, otherwise 1)',
      integerIn('--replicas', 1, 5),
    )
    .option(
      '--durability <how>',
      'strict: every acknowledged message is on disk; relaxed: synced every two minutes and faster, but a power cut can lose recent posts and older pending posts, and bring back confirmed ones (first start: strict)',
      oneOf('--durability', ['strict', 'relaxed']),
    )
    .option(
      '--history <n>',
      'posts to keep for each channel and sender (first start: 10000)',
      integerIn('--history', 1),
    )
    .option(
      '--quota <n>',
      'pending posts of a member; each further sender may add 1% (first start: 100000)',
      integerIn('--quota', 1),
    )
    .option(
      inspectFlag,
      'allow "cotal inspect"; the port is that of the delivery daemon (default: any free one)',
      portOf('--inspect'),
    )
    .option(
      httpFlag,
      'serve metrics and health of the delivery daemon here; a port alone is for this machine only (first start: off)',
      httpOrOff('--http'),
    )
    .option('--manager-http <address>', 'the same for the manager (first start: off)', httpOrOff('--manager-http'));
  addStoreFlags(command).action(
    frame.action(async (call, flags: UpFlags): Promise<ExitCode> => {
      const { root, space } = call.workspaceToCreate();
      const asked = settingsFromFlags(space, flags);
      if (flags.detach && isOnlyProcess()) {
        const reason = 'a container ends with its first process, so the mesh has to run without --detach';
        throw new Plane3Error('cli.usage', { reason, command: 'cotal up' });
      }
      refuseOtherOwner(root);
      if (process.env.COTAL_TLS === 'off' && settingsIfReadable(root)?.tls) call.out.remark(TLS_STAYS);
      const port = inspectPort(flags.inspect);
      const askedHttp = { delivery: flags.http, manager: flags.managerHttp };
      const http = httpAddresses({ root, space }, askedHttp);
      const progress = new Progress();
      const told = journalOf('up', logPath({ root, what: 'delivery', space }));
      const journal: Journal = {
        tell: (...event) => {
          progress.clear();
          told.tell(...event);
        },
      };
      const watch = await watched({
        ...{ root, what: 'up', space, journal },
        inspect: port === undefined || flags.detach === true ? undefined : 0,
      });
      const up = createUp({
        root,
        asked,
        delivery: flags.delivery,
        manager: flags.manager,
        isForeground: flags.detach !== true,
        mask: flags.detach ? maskInherited() : undefined,
        standby: flags.standby === true,
        journal,
        progress: progress.say,
        ...(watch === undefined ? {} : { inspect: watch.inspect }),
        http,
        wordsFor: (what) => {
          const address = http[what] ? httpText(http[what]) : askedHttp[what] && 'off';
          return [
            ...(port === undefined ? [] : ['--inspect', String(what === 'delivery' ? port : 0)]),
            ...(address === undefined ? [] : ['--http', address]),
          ];
        },
        onUp: (report) => {
          progress.stop();
          const inspect = port === undefined ? '' : '\n  "cotal inspect" opens its inspector.';
          const text = textOf(report, space, flags.detach !== true) + inspect;
          call.out.answer(report, adviceInWorkspace(text, call.shared), 'up.ready');
        },
      });
      const stopped = call.stopped();
      stopped.addEventListener('abort', () => up.stop(String(stopped.reason)));
      progress.say('starting');
      const ended = await up.run();
      await watch?.close();
      progress.stop();
      if (ended.code !== 0 && ended.end !== 'unbound') {
        const help = (ended.end === 'refused' && containerHelp(root)) || ended.help;
        if (help !== '') call.out.remark(`  ${adviceInWorkspace(help, call.shared, flags.detach === true)}`);
        if (call.out.json) call.out.answer({ healthy: false, end: ended.end, reason: ended.message }, '');
      }
      return ended.code;
    }),
  );
  command.addHelpText(
    'after',
    '\n--open, --server, the TLS options and options with a "first start" value are remembered for later starts.\n--replicas cannot be changed later. A lower --history removes older posts at once.',
  );
  examples(
    command,
    'cotal up                          # in the foreground; Ctrl-C stops it',
    'cotal up --detach                 # in the background; "cotal down" stops it',
    'cotal up --detach --standby       # after a crash, or while a daemon elsewhere serves',
    'cotal up --detach --no-delivery --no-manager   # only the broker, for a program that embeds the rest',
    'cotal up --tls --host 0.0.0.0 --advertise mesh.example.com',
    'cotal up --server 10.0.0.1:4222,10.0.0.2:4222,10.0.0.3:4222 --replicas 3',
    'cotal up --detach --http 9464 --manager-http 9465',
  );
};

const isOff = (text: string | undefined): boolean => text?.trim().toLowerCase() === 'off';

const settingsFromFlags = (space: string, flags: UpFlags): AskedSettings => {
  const { host, port, durability, replicas, history, quota } = flags;
  const [tlsCert, tlsKey, tlsCa] = [flags.tlsCert, flags.tlsKey, flags.tlsCa].map((file) =>
    isOff(file) ? undefined : file,
  );
  if ((tlsCert === undefined) !== (tlsKey === undefined)) {
    throw new Plane3Error('tls.unusable', { path: tlsCert ?? tlsKey, reason: '--tls-cert and --tls-key go together' });
  }
  return {
    space,
    open: flags.open === true,
    ...(tlsCert && tlsKey && { certificate: { certFile: resolve(tlsCert), keyFile: resolve(tlsKey) } }),
    ...(tlsCa && { caFile: resolve(tlsCa) }),
    ...((isOff(flags.tlsCert) || isOff(flags.tlsKey)) && { certificate: null }),
    ...(isOff(flags.tlsCa) && { caFile: null }),
    tls: flags.tls === true || (tlsCert ?? tlsCa) !== undefined || /tls:\/\//i.test(flags.server ?? ''),
    ...(flags.server === undefined ? {} : { servers: parseServers(flags.server) }),
    manager: flags.manager,
    ...(host === undefined ? {} : { host }),
    ...(port === undefined ? {} : { port }),
    ...(flags.advertise && { advertise: flags.advertise }),
    ...(durability === undefined ? {} : { durability }),
    layout: {
      ...(replicas === undefined ? {} : { replicas }),
      ...(history === undefined ? {} : { history }),
      ...(quota === undefined ? {} : { quota }),
      ...storeLimitsOf(flags),
    },
  };
};

function textOf(report: UpReport, space: string, stays: boolean): string {
  const { healthy, mode, broker, delivery, manager, embedded = {}, retainMs, log } = report;
  return [
    healthy
      ? `✓ the mesh of space ${space} is up`
      : `! the mesh of space ${space} is up, but some parts are not serving; "cotal doctor" says why`,
    `  broker    ${broker.url}  (${broker.pid === null ? '' : `pid ${broker.pid}, `}${mode === 'open' ? 'open mesh' : `durability ${broker.durability}`})`,
    ...(delivery === null
      ? []
      : [
          `  delivery  ${delivery.standby ? 'another daemon serves; standing by' : delivery.responder === 'bound' ? 'serving' : 'not serving yet'} (pid ${delivery.pid ?? 'unknown'})`,
        ]),
    ...(manager === null
      ? []
      : [`  manager   ${manager.pid === null ? 'not serving yet' : `running (pid ${manager.pid})`}`]),
    ...Object.entries(embedded).map(
      ([what, pid]) => `  ${what.padEnd(8)}  left to the program that embeds it (pid ${pid})`,
    ),
    ...(mode === 'auth' && delivery === null && embedded.delivery === undefined
      ? ['  delivery  not started by this command; "cotal status" says whether a daemon serves']
      : []),
    ...(manager === null && embedded.manager === undefined && delivery !== null && !stays
      ? ['  manager   not started: run "cotal doctor --fix" every few hours, or the delivery daemon ends within a day']
      : []),
    ...(retainMs ? [`  history   while a manager runs, --retain removes posts after ${durationWords(retainMs)}`] : []),
    `  log       ${log}`,
    stays ? '  Press Ctrl-C to stop it.' : '  Check it with "cotal status", stop it with "cotal down".',
    ...(stays
      ? []
      : [
          '  Nothing restarts a part that dies; "cotal up" in the foreground does, as do the systemd units in deploy/.',
        ]),
  ].join('\n');
}
