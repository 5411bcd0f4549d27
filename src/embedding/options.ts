/** The options of `openManager` and `bindManager`, checked and with their defaults. */
import { readManagerNumbers, readNumbers } from '../domain/config.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { parseSpace } from '../domain/names.ts';
import { plainCopy } from '../domain/plain-copy.ts';
import { parseServers } from '../domain/servers.ts';
import type { Inspect } from '../services/bind-effects.ts';
import { brokerOf } from '../services/local/broker/broker-address.ts';
import { readSettings, trustOf } from '../services/local/broker/saved-settings.ts';
import { defaultSpace } from '../services/local/workspace/default-space.ts';
import { workspaceRoot } from '../services/local/workspace/workspace.ts';
import { guardedJournal } from '../services/log/guarded-journal.ts';
import { openJournal } from '../services/log.ts';
import type { Journal, WritableStore } from '../services/ports.ts';

export interface HostOptions {
  /** The workspace, in which `cotal up` has run. Default: the nearest one, from the working directory upwards. */
  readonly root?: string | undefined;
  /** Default: the only space of the workspace, otherwise `main`. */
  readonly space?: string | undefined;
  /** The broker. Default: the one that `cotal up` has recorded, also after it has moved. */
  readonly url?: string | undefined;
  /** Demands TLS. Default: as the mesh was started. */
  readonly tls?: { readonly caFile?: string } | undefined;
  /** Runs the delivery daemon in this process too, although the process has the signing keys. Default: false. */
  readonly daemon?: boolean | undefined;
  /** If another process holds a lease, or held it until it crashed, wait for it instead of ending. Default: true. */
  readonly standby?: boolean | undefined;
  /** Starts a part again that has ended for a passing cause. Default: true. */
  readonly restarts?: boolean | undefined;
  /** The store of a daemon elsewhere, whose credentials are to be renewed. Default: the workspace's files. */
  readonly store?: WritableStore | undefined;
  /** Default: the lines for operators, on stderr. */
  readonly journal?: Journal | undefined;
  /** Where `COTAL_MANAGER_*` and `COTAL_DELIVERY_*` are read. Default: `process.env`. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** Receives every XState inspection event of the manager's and the daemon's actors. */
  readonly inspect?: Inspect | undefined;
  /** @internal Identifies the manager on its lease row, for the launcher that started it. */
  readonly incarnation?: string | undefined;
}

export interface Broker {
  readonly url: string;
  readonly tls?: { readonly caFile?: string };
}

export interface ResolvedHostOptions extends HostOptions {
  readonly root: string;
  readonly space: string;
  readonly standby: boolean;
  readonly journal: Journal;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** @throws Plane3Error naming the option, the variable or the workspace that cannot be used. */
export function readHostSetting(options: HostOptions): ResolvedHostOptions {
  const { standby = true, env = process.env } = options;
  if (options.daemon && options.store) {
    const reason =
      'a daemon in the same process reads the workspace, so it does not go with "daemon"; for a daemon with your store, use bindDaemon or createDaemon of "plane3"';
    throw new Plane3Error('manager.option', { option: 'store', reason });
  }
  if (options.url !== undefined) parseServers(options.url);
  readManagerNumbers(env);
  if (options.daemon) readNumbers(env);
  const root = workspaceRoot(options.root);
  const space = options.space === undefined ? defaultSpace(root) : parseSpace(options.space);
  if (readSettings(root)?.mode === 'open') throw new Plane3Error('mesh.open', { space });
  const journal = guardedJournal(options.journal ?? openJournal({ process: 'manager', level: 'silent' }), space);
  const setting = { ...plainCopy(options), root, space, standby, env, journal };
  currentBroker(setting);
  return setting;
}

/** @throws Plane3Error if no address was given, and none is recorded for the workspace. */
export function currentBroker({ root, space, url, tls }: ResolvedHostOptions): Broker {
  const known = url === undefined ? brokerOf({ root, space }) : { url, tls: trustOf(root, readSettings(root)) };
  const needsTls = known.tls !== undefined || tls !== undefined;
  return { url: known.url, ...(needsTls && { tls: { ...known.tls, ...plainCopy(tls) } }) };
}
