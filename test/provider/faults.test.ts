/** The four planted faults: each turns the named acceptance lines red. The lines are green without them. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Line, type LineName, lines, scene } from './suite/acceptance.ts';
import { divided, roomy } from './support/bounds.ts';
import type { FaultName } from './support/faults.ts';
import { openInProcess } from './support/in-process-stage.ts';
import type { Stage } from './support/stage.ts';

const convictedBy: Record<FaultName, readonly LineName[]> = {
  'alarm-refreshes-from-open': [
    'a provider and its agent are marked offline once the provider’s connection has been silent past the timeout',
  ],
  'unbound-falls-back-to-default': [
    'requests on a WebSocket that has not registered as a provider are refused and change nothing',
    'a provider whose registration was refused cannot create an agent on that WebSocket',
  ],
  'readiness-hooks-missing': [
    'a reconnected provider gets an agent’s posts only after it has told the server that it serves that agent',
    'a post is reported as queued, not delivered, while a reconnected provider has not yet sent its list of agents',
  ],
  'send-true-on-stale-socket': [
    'a post for a provider that has been silent for too long is reported as queued, not as delivered',
  ],
};

const effectOf: Record<FaultName, string> = {
  'alarm-refreshes-from-open': 'treats every open socket as alive',
  'unbound-falls-back-to-default': 'accepts requests from unregistered sockets',
  'readiness-hooks-missing': 'delivers to agents that their provider has not listed',
  'send-true-on-stale-socket': 'counts writes to a long-silent socket as delivered',
};

/** Short ones where the line waits for them. */
const boundsOf: Record<FaultName, Readonly<Record<string, string>>> = {
  'alarm-refreshes-from-open': divided,
  'unbound-falls-back-to-default': roomy,
  'readiness-hooks-missing': roomy,
  'send-true-on-stale-socket': roomy,
};

for (const fault of Object.keys(convictedBy) as FaultName[])
  describe(`a deliberately broken hosted server that ${effectOf[fault]}`, () => {
    let stage: Stage;
    beforeAll(async () => {
      stage = await openInProcess({ fault, bounds: boundsOf[fault] });
    });
    afterAll(() => stage?.close());

    it.each(convictedBy[fault])('must fail the test "%s"', async (name) => {
      const made = await scene(stage, 'fresh');
      const line: Line = lines[name];
      const outcome = await line(made).then(
        () => 'green',
        (error: unknown) => error,
      );
      await made.site.leave();
      // By the line's own assertion, or by its own bound of time; not by something that broke on the way.
      expect(String(outcome)).toMatch(/^(AssertionError: expected|Error: not within 10400 ms)/);
    });
  });
