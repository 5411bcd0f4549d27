/** `cotal listen`: prints a line when posts are for an agent, for an application that starts a turn with each line. */
import { Option } from 'commander';
import { Listener, type ListenerOptions } from '../../connectors/listen/listener.ts';
import { parentEnded } from '../../connectors/listen/parent.ts';
import { stdoutReaderGone } from '../../connectors/listen/stdout-reader.ts';
import { MAX_WAKES } from '../../domain/listen/schedule.ts';
import { asAgent, warningsBesidesDaemon } from '../shared/as-agent.ts';
import { integerIn } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';
import { PASSING } from './await-broker.ts';

const MOST_WAKES = 100_000;

export const maxWakesOption = (): Option =>
  new Option('--max-wakes <n>', 'the most notices in an hour')
    .argParser(integerIn('--max-wakes', 1, MOST_WAKES))
    .default(MAX_WAKES);

/** A listener that connects as commands do. @param name Of an agent, or the path of its file. */
export const listenerAs = (call: Call, name: string, setting: Omit<ListenerOptions, 'withAgent'>): Listener =>
  new Listener({
    withAgent: (work) => asAgent(call, name, work, { journal: warningsBesidesDaemon(setting) }),
    passing: PASSING,
    ...setting,
  });

export const define: Define = (command, frame) => {
  command
    .requiredOption('--as <name>', 'the agent to listen for')
    .addOption(maxWakesOption())
    .action(
      frame.action<[options: { as: string; maxWakes: number }]>(async (call, { as, maxWakes }) => {
        const stopped = AbortSignal.any([call.stopped(), parentEnded(), stdoutReaderGone()]);
        const listener = listenerAs(call, as, {
          maxWakes,
          onNotice: (notice) => call.out.delivered(notice, notice.text),
          remark: frame.warn,
        });
        await listener.run(stopped);
        return 0;
      }),
    );
  command.addHelpText(
    'after',
    '\nA notice has only fixed words and numbers. The posts stay pending: read them with "cotal inbox --addressed --confirm",\nor with the tool inbox of "cotal mcp". The command ends with the process that started it,\nor once nobody reads its output.',
  );
  examples(command, 'cotal listen --as bob', 'cotal listen --as bob --json --max-wakes 20');
};
