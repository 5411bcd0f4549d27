/** Planted fault: in a deep backlog, the purge of a member's waiting entries also takes its pending ones. */
import { MemberState } from '../../services/reader/members/member-state.ts';

const beginRemoval = MemberState.prototype.beginRemoval;
MemberState.prototype.beginRemoval = function (this: MemberState, kept) {
  const hasWaiting = this.settled.waitingTo > 0;
  const removal = beginRemoval.call(this, kept);
  const last = Number.MAX_SAFE_INTEGER - 1;
  return hasWaiting ? { seqs: [...removal.seqs, last], upTo: last } : removal;
};
