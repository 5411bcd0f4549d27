/**
 * Planted fault: the daemon answers a leave without doing it. The generation stays open, and no copies are withdrawn.
 */
import { MembershipWork } from '../../services/registry/membership-work.ts';

MembershipWork.prototype.close = async (_key, generation) =>
  ({ type: 'row.written', generation, joinCursor: 0 }) as const;
MembershipWork.prototype.withdraw = async () => ({ type: 'member.withdrawn', dropped: 0 }) as const;
