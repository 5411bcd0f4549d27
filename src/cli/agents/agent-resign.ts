/** `cotal agent resign`: moves all agents to the newest signing key, so that old revocations can be forgotten. */
import { Option } from 'commander';
import { resignAgents } from '../../manager/agents.ts';
import { withWorkstation } from '../shared/ask-manager.ts';
import { type Define, examples } from '../shared/frame.ts';
import { plural } from '../shared/table.ts';

export const define: Define = (command, frame) => {
  command
    .option('--all', 'begin with a new signing key: every credential that was issued before is refused')
    .option('--keep-old', 'first of two steps: sign the agents again, and keep accepting their earlier files')
    .addOption(
      new Option(
        '--drop-old',
        'second step: refuse the earlier files, unless an agent is connected with one',
      ).conflicts(['all', 'keepOld']),
    )
    .action(
      frame.action(async (call, { all, keepOld, dropOld }: { all?: true; keepOld?: true; dropOld?: true }) => {
        const step = keepOld ? 'sign' : dropOld && 'drop';
        const work = withWorkstation(call.workspace(), (station) => resignAgents(station, { all, step }));
        const resigned = await call.out.waiting(dropOld ? 'dropping the old keys' : 'signing the agents again', work);
        const { signed, withoutFile, droppedKeys, revocations } = resigned;
        const list = (head: string, lines: readonly string[]) => (lines.length === 0 ? [] : [head, ...lines]);
        const done = dropOld
          ? `dropped ${plural(droppedKeys, 'old signing key')}`
          : `signed ${plural(signed.length, 'agent')} again`;
        const left = `${revocations.after} of ${plural(revocations.before, 'revocation')} left`;
        call.out.answer(
          { ...resigned },
          [
            `${call.out.paint('green', '✓')} ${done}; ${keepOld ? 'their earlier files still work' : left}`,
            ...list(
              keepOld
                ? '  Export the files that are used elsewhere, and restart each agent with its new one:'
                : '  Earlier exports of these files are refused from now on. Write those that you need again:',
              signed.map(({ principal, credsPath }) => `    cotal agent export ${principal}  # ${credsPath}`),
            ),
            ...list(
              `  These agents have no file in this workspace, and ${keepOld ? 'will be' : 'are'} refused until they get a new one:`,
              withoutFile.map((principal) => `    cotal agent rotate ${principal}`),
            ),
            ...(keepOld ? ['  Then:  cotal agent resign --drop-old'] : []),
          ].join('\n'),
        );
        return 0;
      }),
    );
  examples(
    command,
    'cotal agent resign',
    'cotal agent resign --all',
    'cotal agent resign --keep-old    # then export and restart the agents, one by one',
    'cotal agent resign --drop-old',
  );
};
