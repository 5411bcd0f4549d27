/**
 * `cotal doctor`: runs the checks of `cotal status` and gives advice. Exits with 1 if a check failed or is unknown.
 * `--fix` repairs what can be repaired on this machine.
 */

import { addressFiles } from '../../inspector/address.ts';
import { adviceFor } from '../../launcher/doctor/advice.ts';
import { factsOf } from '../../launcher/doctor/facts.ts';
import { commandsOf } from '../../launcher/doctor/mesh-commands.ts';
import { repair } from '../../launcher/doctor/repair.ts';
import { syncFacts } from '../../launcher/doctor/sync-fact.ts';
import { underWayFact } from '../../launcher/doctor/under-way.ts';
import { finishAdds } from '../agents/finish-adds.ts';
import { finishRotations } from '../agents/finish-rotations.ts';
import { adviceInWorkspace } from '../shared/command-text.ts';
import { type Define, examples } from '../shared/frame.ts';
import { factOptionsOf, printFacts } from './status.ts';
import { agentsText, checksText, problemsText } from './status-text.ts';

export const define: Define = (command, frame) => {
  command.option(
    '--fix',
    'repair what can be repaired automatically: stale process records, missing or expiring credentials, an expiring certificate authority, revocations that the broker lacks, and interrupted adds and rotations',
  );
  command.action(
    frame.action(async (call, { fix }: { fix?: boolean }) => {
      const workspace = call.workspace();
      const underWay = fix && underWayFact(workspace);
      const asked = { ...factOptionsOf(workspace), isRepaired: fix === true && !underWay };
      if (underWay) call.out.remark(`! nothing was repaired, because ${underWay.words}`);
      for (const mend of asked.isRepaired ? [repair, finishAdds, finishRotations] : []) {
        for (const done of await mend(workspace)) call.out.remark(`• ${done}`);
      }
      const facts = await factsOf(asked);
      // The disk's speed is only shown: it changes neither the advice nor the exit code.
      const shown = [...facts, ...syncFacts(workspace.root, commandsOf(asked.way), facts)];
      const checks = (process.stdout.isTTY ? problemsText : checksText)(call.out, shown);
      printFacts(call.out, shown, checks + agentsText(call.out, facts, call.shared));
      const advice = adviceFor(facts, asked);
      const isInspected = addressFiles({ ...workspace, what: 'delivery' }).length > 0;
      if (advice.some((line) => line.includes('"cotal up')) && isInspected)
        advice.push('give each start --inspect again, or its inspector is off');
      // In a standby's folder no option is added, because some of the advised commands are for the main workspace.
      const shared = asked.way.kind === 'standby' ? {} : call.shared;
      for (const line of advice) call.out.remark(`→ ${adviceInWorkspace(line, shared)}`);
      return facts.every(({ ok }) => ok === true) ? 0 : 1;
    }),
  );
  examples(command, 'cotal doctor', 'cotal doctor --fix');
};
