/** The verdict on an agent, as the cells of a line. */
import type { Verdict } from '../../domain/verdict.ts';
import { inWorkspace } from './command-text.ts';
import type { Output } from './output.ts';
import type { SharedOptions } from './workspace.ts';

/** @param printedBy The command that prints the line, which is not advised again. */
export function verdictCells(
  out: Pick<Output, 'paint'>,
  { level, text, command, answerCommand }: Verdict,
  shared: SharedOptions,
  printedBy?: string,
): [mark: string, text: string, command: string] {
  const mark = { failing: out.paint('red', '✗'), warning: out.paint('yellow', '!'), fine: ' ' }[level];
  return [
    mark,
    answerCommand === undefined ? text : `${text}; a person runs "${inWorkspace(answerCommand, shared)}"`,
    command === undefined || command === printedBy ? '' : out.paint('cyan', inWorkspace(command, shared)),
  ];
}
