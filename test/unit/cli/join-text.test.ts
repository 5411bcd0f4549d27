/** What `cotal join` tells a person is what the client said of the membership, and nothing more. */
import { expect, it } from 'vitest';
import { textOf } from '../../../src/cli/agents/join.ts';
import { Output } from '../../../src/cli/shared/output.ts';
import { LIVE_CHANNEL } from '../../../src/client/membership/plane-watch.ts';

const out = new Output({ json: true });

it.each([
  ['the membership is durable', { state: 'durable', generation: 3 }, 'local.bob joined team.plan (durable)'],
  [
    'the agent joined without durable delivery when no daemon runs',
    { state: 'live', reason: 'no daemon' },
    'joined team.plan live, durable backstop unestablished: no daemon',
  ],
  [
    'the channel is a live one when an agent joins a channel that is not durable',
    { state: 'live', reason: LIVE_CHANNEL },
    '✓ local.bob joined team.plan; it is a live channel',
  ],
  [
    'the agent is not subscribed yet when the connection is down',
    { state: 'joining', reason: 'the connection is down' },
    'is not subscribed to team.plan yet',
  ],
] as const)('cotal join says that %s', (_, standing, says) => {
  const text = textOf(out, 'local.bob', { channel: 'team.plan', ...standing }, false);
  expect(text).toContain(says);
  expect(text.includes('joined')).toBe(standing.state !== 'joining');
});
