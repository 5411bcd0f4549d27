/** `cotal agent resign`: moves all agents to the newest signing key, so that old revocations can be forgotten. */
import { resignAgents } from '../../manager/agents.ts';
import { withWorkstation } from '../shared/ask-manager.ts';
import { type Define, examples } from '../shared/frame.ts';
import { plural } from '../shared/table.ts';

export const define: Define = (command, frame) => {
  command.option('--all', 'begin with a new signing key: every credential that was issued before is refused').action(
    frame.action(async (call, flags: { all?: boolean }) => {
      const work = withWorkstation(call.workspace(), (station) => resignAgents(station, flags));
      const resigned = await call.out.waiting('signing the agents again', work);
      const { signed, withoutFile, revocations } = resigned;
      const list = (head: string, lines: readonly string[]) => (lines.length === 0 ? [] : [head, ...lines]);
      call.out.answer(
        { ...resigned },
        [
          `${call.out.paint('green', '✓')} signed ${plural(signed.length, 'agent')} again; ${revocations.after} of ${plural(revocations.before, 'revocation')} left`,
          ...list(
            '  Earlier exports of these files are refused from now on. Write those that you need again:',
            signed.map(({ principal, credsPath }) => `    cotal agent export ${principal}  # ${credsPath}`),
          ),
          ...list(
            '  These agents have no file in this workspace, and are refused until they get a new one:',
            withoutFile.map((principal) => `    cotal agent rotate ${principal}`),
          ),
        ].join('\n'),
      );
      return 0;
    }),
  );
  examples(command, 'cotal agent resign', 'cotal agent resign --all');
};
