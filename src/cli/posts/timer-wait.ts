/** `cotal timer wait`: ends when a timer has fired, also if that was earlier. */
import { setTimeout as pause } from 'node:timers/promises';
import { inboxPrefix } from '../../domain/auth/permissions.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { firedTimer, type Timer, type TimerName, type TimerStanding } from '../../domain/timers/timers.ts';
import { describeFailure } from '../../services/nats/connection/driver-errors.ts';
import { Timers } from '../../services/timers/timers.ts';
import { duration, integerIn } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { withConnection } from '../shared/open-mesh.ts';
import { CENTURY_MS, type NameOptions, withTimerName } from './timer-arm.ts';

interface Options extends NameOptions {
  readonly generation?: number;
  readonly wait?: number;
}
const POLL_MS = 200;
const CONNECT_AGAIN_MS = 1_000;
/** The credential of a connection expires after 10 minutes. */
const CONNECTION_MS = 300_000;

export const define: Define = (command, frame) => {
  withTimerName(command)
    .option(
      '--generation <n>',
      'wait for this generation or a higher one (default: the newest)',
      integerIn('--generation', 1),
    )
    .option(
      '--wait <duration>',
      'exit with 124 after this long: 30s, 5m, or milliseconds (default: no limit)',
      duration('--wait', 'ms', 0, CENTURY_MS),
    )
    .action(
      frame.action<[timerId: string, options: Options]>(async (call, timerId, options) => {
        const { endpoint, instance, epoch } = options;
        const { generation, deadline } = await untilFired(call, { endpoint, instance, epoch, timerId }, options);
        call.out.answer(
          { timerId, generation, deadline, state: 'fired' },
          `${call.out.paint('green', '✓')} ${timerId} (generation ${generation}) has fired; it was set for ${new Date(deadline).toISOString()}`,
        );
        return 0;
      }),
    );
  examples(command, 'cotal timer wait pause1 --endpoint flow --instance i1 --epoch 1 --wait 10m');
};

/** Once the broker has answered, the wait outlasts its restarts. */
async function untilFired(call: Call, name: TimerName, { generation, wait = CENTURY_MS }: Options): Promise<Timer> {
  const [workspace, end] = [call.workspace(), performance.now() + wait];
  let state: string | undefined;
  const say = (now: string): void => {
    if (now !== state && wait > 0) call.out.remark(`• ${name.timerId} ${now}`);
    state = now;
  };
  const watch = async (timers: Timers): Promise<Timer | undefined> => {
    for (const until = Math.min(end, performance.now() + CONNECTION_MS); ; await pause(POLL_MS)) {
      const read = await timers.standingOf(name);
      if (read.kind !== 'read') throw new Plane3Error('timer.list', { reason: describeFailure(read) });
      const fired = firedTimer(read, generation);
      if (fired !== undefined) return fired;
      say(describeTimer(read));
      if (performance.now() >= until) return undefined;
    }
  };
  do {
    try {
      const fired = await withConnection(workspace, 'scheduler', ({ connection, credential }) =>
        watch(new Timers({ connection, inboxPrefix: inboxPrefix(credential.publicKey), space: workspace.space })),
      );
      if (fired !== undefined) return fired;
    } catch (error) {
      if (state === undefined || !(error instanceof Plane3Error)) throw error;
      say(`is in an unknown state: ${error.message}`);
      await pause(CONNECT_AGAIN_MS);
    }
  } while (performance.now() < end);
  throw new Plane3Error('timer.timeout', { timerId: name.timerId, seconds: wait / 1_000, state });
}

function describeTimer({ isRequested, armed, fired }: TimerStanding): string {
  if (isRequested) return 'is requested, and is set once a delivery daemon is running';
  if (armed !== undefined)
    return `is set for ${new Date(armed.deadline).toISOString()} (generation ${armed.generation})`;
  return fired === undefined ? 'is not set' : `has fired only as generation ${fired.generation}`;
}
