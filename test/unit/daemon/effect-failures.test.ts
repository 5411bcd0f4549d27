import { expect, it } from 'vitest';
import { createActor } from 'xstate';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { bindRegistry } from '../../../src/services/registry/bind-registry.ts';
import { Tally } from '../../../src/services/tally.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { until } from '../../support/until.ts';

it('the daemon logs an exception thrown by a state machine’s task with its stack trace, and backs off to retry', async () => {
  const journal = new TestJournal();
  const period = () => {
    throw new Error('there is no period');
  };
  const registry = createActor(bindRegistry({ period, journal, tally: new Tally(), numbers })).start();
  await until(() => registry.getSnapshot().matches('BackingOff'), 'it goes on');
  registry.stop();
  expect(journal.told).toEqual([
    {
      name: 'daemon.fault',
      facts: { effect: 'listPending', stack: expect.stringMatching(/^Error: there is no period\n +at /) },
    },
  ]);
});
