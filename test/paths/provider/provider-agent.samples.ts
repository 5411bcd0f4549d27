import { providerAgentMachine } from '../../../src/machines/provider/provider-agent.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';
import { invariants } from './provider-agent.invariants.ts';

const page = 'the next page, or the alarm after a failed one';
const acknowledgement = 'an acknowledgement or a skip; meanwhile the cursor shows as stuck';

export const samples = samplesOf(providerAgentMachine, {
  inputs: { opened: undefined },
  events: [
    { type: 'cursor.sent', cursor: 2, skipped: 0 },
    named('cursor.sent past skipped rows', { type: 'cursor.sent', cursor: 4, skipped: 1 }),
    { type: 'frames.written', seq: 3 },
    named('frames.written later', { type: 'frames.written', seq: 7 }),
    { type: 'page.empty' },
    { type: 'rows.queued' },
    { type: 'row.alone', seq: 6 },
    { type: 'window.filled' },
    { type: 'window.freed' },
    { type: 'agent.withdrawn' },
  ],
  answers: {},
  abstractContext: ({ base, sent }) => ({ base, sent }),
  happyPath: ['NotReady', 'Ready.Replaying.Reading', 'Ready.Live'],
  goals: ['Ready.Live'],
  bounded: {
    NotReady: 'the peer, by a register, a recovery or an inventory',
    'Ready.Live': 'the next inventory, or the end of the connection',
    'Ready.Replaying.Reading': page,
    'Ready.Replaying.WindowFull': acknowledgement,
    'Ready.Draining.Reading': page,
    'Ready.Draining.WindowFull': acknowledgement,
  },
  invariants,
});
