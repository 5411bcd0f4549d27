/**
 * `cotal agent retire`: removes an agent for good. The credential file is deleted by whoever does the work, not here:
 * by the time the answer arrives, the name may have been reused, and the file may belong to the new agent.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Define, examples } from '../shared/frame.ts';
import { principalNamed } from '../shared/open-mesh.ts';
import { plural } from '../shared/table.ts';
import { askRetirement } from './ask-retirement.ts';
import { takenBackOf, takenBackText, unreadPosts } from './taken-back.ts';

export const define: Define = (command, frame) => {
  command.argument('<name>', 'name of the agent, or owner.name').action(
    frame.action<[name: string]>(async (call, name) => {
      const workspace = call.workspace();
      const principal = principalNamed(name);
      const takenBack = takenBackOf(await unreadPosts(workspace, principal), []);
      const outcome = (await call.out.waiting(`retiring ${principal}`, askRetirement(workspace, principal))) as {
        end: string;
        reason: string;
        durables: number;
        memberships: number;
        marks: number;
        uid: string;
        shutOut?: number;
      };
      const { end, reason, durables, memberships, marks, uid, shutOut = 0 } = outcome;
      if (end === 'unknown') {
        // Another spelling is only offered, because a retirement cannot be undone.
        const meant = principalNamed(name, workspace);
        const state = meant === principal ? 'never added' : `did you mean ${meant}?`;
        throw new Plane3Error('agent.unknown', { principal, state });
      }
      if (end !== 'retired' && end !== 'already') throw new Plane3Error('agent.not-retired', { principal, reason });
      const repaired =
        shutOut === 0 ? '' : `\n  Revoked ${plural(shutOut, 'credential')} that the broker still accepted.`;
      call.out.answer(
        {
          name,
          principal,
          lifecycleUid: uid,
          state: 'retired',
          already: end === 'already',
          durables,
          memberships,
          marks,
          takenBack: end === 'already' ? 0 : takenBack,
          ...(shutOut > 0 && { shutOut }),
        },
        end === 'already'
          ? `• ${principal} was already retired${repaired}`
          : `${call.out.paint('green', '✓')} ${call.out.paint('bold', principal)} is retired (${plural(memberships, 'membership')} removed)${takenBackText(takenBack)}${repaired}`,
      );
      return 0;
    }),
  );
  examples(command, 'cotal agent retire alice');
};
