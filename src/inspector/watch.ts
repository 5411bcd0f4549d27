/**
 * Sets up how a process is watched: `--inspect`, `--http`, `--record` and the debug log. Without any of them, nothing
 * is created and no port is opened. A process has only one tap, however many root actors it runs. An
 * actor that a program invokes is watched like a process of its own.
 */
import { type Actor, type AnyActorRef, createActor, type InspectionEvent } from 'xstate';
import type { doorMachine } from '../machines/inspector/door.machine.ts';
import type { Journal } from '../services/ports.ts';
import { type AddressName, removeAddress, writeAddress } from './address.ts';
import { bindDoor } from './bind-door.ts';
import { healthSite } from './health.ts';
import { Inspector } from './inspector.ts';
import { type Exhibit, Metrics } from './metrics.ts';
import { record } from './recorder.ts';
import { openSite, type Site } from './site.ts';
import { logSteps } from './step-log.ts';
import { type ManualStep, Tap } from './tap.ts';

export interface WatchOptions extends AddressName {
  readonly journal: Journal;
  /** The inspector's port: 0 for any free one, undefined for no inspector. */
  readonly inspect: number | undefined;
  /** The machines that the inspector's page links to, as `<machine>[@<state>]`. It opens on the first. */
  readonly scenes?: readonly string[];
  /** The port of metrics and health: 0 for any free one, undefined for none. */
  readonly http?: number | undefined;
  /** The address of that port. Default: 127.0.0.1. */
  readonly httpHost?: string | undefined;
  /** The new file that every step is written to. */
  readonly record?: string | undefined;
  /** Whether to log every step. This is expensive, so only do it on request. */
  readonly steps?: boolean;
  /** The actor that a program invokes, if that is watched instead of a whole process. */
  readonly top?: AnyActorRef | undefined;
}

export interface Watch {
  /** Pass this to `createActor` for every root actor of the process. */
  readonly inspect: (event: InspectionEvent) => void;
  /** Call this for each step of a machine that runs without an actor. */
  readonly hand: (step: ManualStep) => void;
  /** Sets the source of metrics and overview. Before that, the process counts as neither healthy nor ready. */
  show(exhibit: Exhibit): void;
  /** Closes everything. Resolves when a recording is completely written. */
  close(): Promise<void>;
}

const BACK_OFF_MS = 1_000;
const BACK_OFF_LIMIT_MS = 30_000;

/**
 * Undefined if no option asks for anything.
 * @throws Plane3Error `record.file` if the file cannot be written; nothing was opened then.
 */
export function watchProcess(options: WatchOptions): Watch | undefined {
  const { what, journal, inspect, http, record: file, steps = false, top } = options;
  if (inspect === undefined && http === undefined && file === undefined && !steps) return undefined;
  const tap = new Tap({ top, failed: once((error) => journal.tell('inspector.fault', { message: String(error) })) });
  let shown: Exhibit | undefined;
  const closing: (() => unknown)[] = [];
  if (file !== undefined) {
    const recording = record({ file, process: what, space: options.space, journal, tap });
    closing.push(() => recording.stop());
  }
  if (steps) logSteps(tap, journal);
  if (inspect !== undefined) {
    const { root, space, scenes } = options;
    const inspector = new Inspector({ process: what, root, space, scenes, tap, exhibit: () => shown });
    const door = openDoor({
      process: what,
      journal,
      inspect: tap.inspect,
      what: 'inspector',
      port: inspect,
      site: inspector,
      opened: (port) => writeAddress(options, { port, token: inspector.token }),
    });
    closing.push(() => {
      inspector.close();
      door.send({ type: 'stop.requested' });
      removeAddress(options, inspector.token);
    });
  }
  const metrics = http === undefined ? undefined : new Metrics(tap);
  if (http !== undefined && metrics !== undefined) {
    const site = healthSite({ metrics, tap });
    const door = openDoor({
      process: what,
      journal,
      inspect: tap.inspect,
      what: 'metrics',
      port: http,
      host: options.httpHost,
      site,
    });
    closing.push(() => door.send({ type: 'stop.requested' }));
  }
  return {
    inspect: tap.inspect,
    hand: tap.hand,
    show: (exhibit) => {
      shown = exhibit;
      metrics?.show(exhibit);
    },
    close: async () => {
      await Promise.all(closing.splice(0).map((close) => close()));
    },
  };
}

export interface DoorOptions {
  readonly process: string;
  readonly journal: Journal;
  readonly what: string;
  readonly host?: string | undefined;
  readonly port: number;
  readonly site: Site;
  readonly opened?: (port: number) => void;
  readonly inspect?: (event: InspectionEvent) => void;
}

/** Opens a port with a root actor of its own, so that the process neither waits for it nor ends if it fails. */
function openDoor({
  process: name,
  journal,
  what,
  host = '127.0.0.1',
  port,
  site,
  opened,
  inspect,
}: DoorOptions): Actor<typeof doorMachine> {
  const told = new Set<string>();
  const door = createActor(
    bindDoor({
      journal,
      process: name,
      what,
      host,
      open: (asked, tell) =>
        openSite({
          host,
          port: asked,
          site,
          tell,
          refused: (why) => {
            if (told.has(why)) return;
            told.add(why);
            journal.tell('viewer.refused', { process: name, what, why });
          },
        }),
      opened: (at) => {
        try {
          opened?.(at);
        } catch (error) {
          journal.tell('inspector.fault', { message: String(error) });
        }
      },
    }),
    {
      input: { port, backOffMs: BACK_OFF_MS, backOffLimitMs: BACK_OFF_LIMIT_MS },
      ...(inspect === undefined ? {} : { inspect }),
    },
  );
  door.subscribe({ error: (error) => journal.tell('inspector.fault', { message: String(error) }) });
  door.start();
  return door;
}

function once(tell: (error: unknown) => void): (error: unknown) => void {
  let told = false;
  return (error) => {
    if (told) return;
    told = true;
    tell(error);
  };
}
