/**
 * The settings that a mesh was created with. They are stored under its root, so that an omitted option keeps its value
 * and never silently returns to a default. While the broker runs, an option with another value is refused by
 * name.
 */
import { z } from 'zod';
import { Plane3Error } from '../errors/catalogue.ts';
import type { AdvertisedAddress } from '../servers.ts';

export const DEFAULT_PORT = 4222;
const DEFAULT_HOST = '127.0.0.1';
/** `--port 0`: the broker chooses a free port. */
export const FREE_PORT = 0;

const layoutSchema = z.strictObject({
  replicas: z.int().min(1).max(5).exactOptional(),
  history: z.int().min(1).exactOptional(),
  quota: z.int().min(1).exactOptional(),
  maxStore: z.int().min(0).exactOptional(),
  reserve: z.int().min(0).exactOptional(),
  retainMs: z.int().min(0).exactOptional(),
});

export const settingsSchema = z.strictObject({
  /** 2 if it has `servers`: a program that knows only version 1 would start an empty broker in their place. */
  version: z.literal([1, 2]),
  mode: z.enum(['auth', 'open']),
  host: z.string().min(1),
  port: z.int().min(0).max(65_535),
  durability: z.enum(['strict', 'relaxed']),
  tls: z.boolean(),
  /** URLs of servers that somebody else runs. With them, `up` starts no broker, and `host` and `port` mean nothing. */
  servers: z.array(z.string()).min(1).exactOptional(),
  /** The operator's own certificate for the broker, as absolute paths. */
  certificate: z.object({ certFile: z.string(), keyFile: z.string() }).exactOptional(),
  /** The authority that clients trust, if it is not that of the workspace or one of the system. */
  caFile: z.string().exactOptional(),
  spaces: z.record(z.string(), layoutSchema),
  /** Whether each space has a manager, according to the last `up` that said so; empty if none did. */
  managers: z.record(z.string(), z.boolean()).exactOptional(),
});
export type MeshSettings = z.infer<typeof settingsSchema>;
export type SpaceLayout = z.infer<typeof layoutSchema>;

/** Options given to `up`. Omitted ones keep their values. */
export interface AskedSettings extends Pick<MeshSettings, 'servers'> {
  /** Null forgets it. TLS stays on, with the workspace's own authority. */
  readonly certificate?: NonNullable<MeshSettings['certificate']> | null;
  /** Null forgets it. */
  readonly caFile?: string | null;
  readonly space: string;
  readonly open: boolean;
  readonly host?: string;
  readonly port?: number;
  /** Empty forgets them. */
  readonly advertise?: readonly AdvertisedAddress[];
  readonly durability?: MeshSettings['durability'];
  /** Can only be switched on. */
  readonly tls: boolean;
  readonly layout: SpaceLayout;
  /** Whether the space should have a manager. */
  readonly manager?: boolean;
}

export type PlannedSettings =
  | { readonly kind: 'planned'; readonly settings: MeshSettings }
  | { readonly kind: 'mode'; readonly have: string; readonly wanted: string }
  | { readonly kind: 'otherwise'; readonly setting: string; readonly have: string; readonly wanted: string };

const NAMES = { auth: 'authenticated', open: 'open' } as const;

/** The settings for this run of `up`. `running`: the broker already runs with the stored settings. */
export function planSettings(asked: AskedSettings, kept: MeshSettings | undefined, running: boolean): PlannedSettings {
  const mode = asked.open ? 'open' : (kept?.mode ?? 'auth');
  if (kept !== undefined && kept.mode !== mode) return { kind: 'mode', have: NAMES[kept.mode], wanted: NAMES[mode] };
  const { servers, certificate } = { ...kept, ...asked };
  // Another certificate may be of another authority.
  const { caFile = certificate?.certFile === kept?.certificate?.certFile ? kept?.caFile : undefined } = asked;
  const settings: MeshSettings = {
    version: servers === undefined ? 1 : 2,
    ...(servers && { servers }),
    ...(certificate && { certificate }),
    ...(caFile && { caFile }),
    mode,
    host: asked.host ?? kept?.host ?? DEFAULT_HOST,
    port: asked.port ?? kept?.port ?? DEFAULT_PORT,
    durability: asked.durability ?? kept?.durability ?? 'strict',
    tls: asked.tls || (kept?.tls ?? false),
    spaces: { ...kept?.spaces, [asked.space]: layoutOf(asked.layout, kept?.spaces[asked.space]) },
    ...managersOf(asked, kept),
  };
  if (running && kept !== undefined) {
    for (const setting of ['host', 'port', 'durability', 'tls', 'servers', 'certificate', 'caFile'] as const) {
      const isFree = setting === 'port' && settings.port === FREE_PORT;
      if (wordOf(settings[setting]) === wordOf(kept[setting]) || isFree) continue;
      return { kind: 'otherwise', setting, have: wordOf(kept[setting]), wanted: wordOf(settings[setting]) };
    }
    return { kind: 'planned', settings: { ...settings, port: kept.port } };
  }
  return { kind: 'planned', settings };
}

function wordOf(value: string | number | boolean | object = 'none'): string {
  if (typeof value === 'object') return Object.values(value).join();
  return typeof value === 'boolean' ? (value ? 'on' : 'off') : String(value);
}

/** @throws Plane3Error for an option that this kind of broker cannot honour. */
export function refuseUnfitOptions(asked: AskedSettings, { servers, certificate, mode }: MeshSettings): void {
  if (servers === undefined) {
    const { replicas = 1 } = asked.layout;
    if (replicas > 1) throw new Plane3Error('cluster.too-small', { replicas, found: '"cotal up" starts only one' });
    if (!asked.caFile || certificate !== undefined) return;
    throw new Plane3Error('tls.unusable', { path: asked.caFile, reason: 'it needs --tls-cert or --server' });
  }
  const { host, port, durability } = asked;
  const { reserve } = asked.layout;
  const advertise = asked.advertise?.[0];
  const local = {
    host,
    port,
    advertise,
    durability,
    reserve,
    'tls-cert': asked.certificate ?? undefined,
    open: mode === 'open' || undefined,
  };
  const [option] = Object.entries(local).find(([, value]) => value !== undefined) ?? [];
  if (option !== undefined) throw new Plane3Error('cluster.option', { option: `--${option}`, url: servers.join() });
}

const layoutOf = (asked: SpaceLayout, kept: SpaceLayout | undefined): SpaceLayout => ({
  ...kept,
  ...Object.fromEntries(Object.entries(asked).filter(([, value]) => value !== undefined)),
});

function managersOf({ space, manager }: AskedSettings, kept: MeshSettings | undefined): Pick<MeshSettings, 'managers'> {
  if (manager !== undefined) return { managers: { ...kept?.managers, [space]: manager } };
  return kept?.managers === undefined ? {} : { managers: kept.managers };
}

/** Host name under which clients on this machine reach a broker that listens on `host`. */
export const reachableHost = (host: string): string =>
  host === '0.0.0.0' || host === '::' ? DEFAULT_HOST : host.includes(':') ? `[${host}]` : host;
