/**
 * `cotal reconcile-gate`: repairs the manager's gate by hand. If the repair is refused, the gate stays frozen and the
 * exit code is 2.
 */
import { askManager } from '../shared/ask-manager.ts';
import type { ExitCode } from '../shared/failure.ts';
import { type Define, examples } from '../shared/frame.ts';

const GOOD: readonly string[] = ['repaired', 'completed', 'not-frozen', 'no-gate'];
const WORDS: Readonly<Record<string, string>> = {
  repaired: 'the gate is open again; managers can register',
  completed: 'the interrupted registration was completed',
  'not-frozen': 'nothing to repair: the gate is open',
  'no-gate': 'nothing to repair: no manager has registered yet',
};

export const define: Define = (command, frame) => {
  command.action(
    frame.action(async (call): Promise<ExitCode> => {
      const { out } = call;
      const outcome = (await out.waiting('checking the gate', askManager(call.workspace(), 'reconcileGate', {}))) as {
        end: string;
        reason: string;
        holders: number;
        requests: number;
      };
      const isGood = GOOD.includes(outcome.end);
      if (!isGood) out.remark(`✗ the gate was not opened: ${outcome.reason} (${outcome.end})`);
      out.answer(outcome, isGood ? `${out.paint('green', '✓')} ${WORDS[outcome.end]}` : `refused: ${outcome.end}`);
      return isGood ? 0 : 2;
    }),
  );
  examples(command, 'cotal reconcile-gate', 'cotal reconcile-gate --json');
};
