/** Answers the operations on the history. The grant of the caller decides which part of it they see. */
import type { historyOps } from '../../../domain/wire/ops/history.ts';
import { scopeOf } from '../../reader/access/history-view.ts';
import { noKeys } from '../epoch-keys.ts';
import { readHistory } from '../history/history.ts';
import { findThreads } from '../history/thread.ts';
import { historyTrimmed } from '../history/trimmed.ts';
import type { Handlers } from '../operation.ts';

export const historyHandlers: Handlers<typeof historyOps> = {
  readHistory: {
    caller: 'lifecycle',
    keys: noKeys,
    answer: (ports, lifecycle, args) => readHistory(ports, scopeOf(ports.index, lifecycle, args), args),
  },
  historyTrimmed: {
    caller: 'lifecycle',
    keys: noKeys,
    answer: (ports, lifecycle, args) => historyTrimmed(ports, scopeOf(ports.index, lifecycle, args), args),
  },
  readThread: {
    caller: 'lifecycle',
    keys: noKeys,
    answer: (ports, lifecycle, { id, ...args }, aside) => findThreads(ports, lifecycle, { ...args, ids: [id] }, aside),
  },
  readThreads: { caller: 'lifecycle', keys: noKeys, answer: findThreads },
};
