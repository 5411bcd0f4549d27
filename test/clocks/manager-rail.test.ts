import { expect, it, onTestFinished, vi } from 'vitest';
import { openWorkstation } from '../../src/manager/embed.ts';
import { DAY_S } from '../support/clock/shifted.ts';
import { ShiftedStation, UP } from '../support/clock/station.ts';

it('a manager reaches the daemon’s rail right after the clock has jumped past the end of its own credential', async () => {
  const station = new ShiftedStation({ manager: false });
  const { url } = (await station.run(`${UP} --no-delivery --json`.split(' '))).json().broker;
  const manager = await openWorkstation({ root: station.root, space: 'main', url });
  onTestFinished(() => manager.close());

  station.clock.step(40 * DAY_S);
  vi.setSystemTime(station.clock.now());
  onTestFinished(() => void vi.useRealTimers());

  const attempt = { op: 'reloadCreds', args: {}, since: null, waitMs: 60_000, attemptMs: 60_000 };
  const fact = await manager.ports.line.ask(attempt, new AbortController().signal);
  expect(fact).toMatchObject({ type: 'rail.silent', why: 'no responder is bound' });
});
