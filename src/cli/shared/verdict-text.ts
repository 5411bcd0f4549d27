/** The verdict on an agent, as the cells of a line. */
import type { Verdict } from '../../domain/verdict.ts';
import { inWorkspace } from './command-text.ts';
import type { Output } from './output.ts';
import type { SharedOptions } from './workspace.ts';

export function verdictCells(
  out: Pick<Output, 'paint'>,
  { level, text, command }: Verdict,
  shared: SharedOptions,
): [mark: string, text: string, command: string] {
  const mark = { failing: out.paint('red', '✗'), warning: out.paint('yellow', '!'), fine: ' ' }[level];
  return [mark, text, command === undefined ? '' : out.paint('cyan', inWorkspace(command, shared))];
}
