/** The requests of a provider link to the delivery daemon, on one connection with a manager's permissions. */
import { memberKey, principalOf } from '../../../domain/names.ts';
import type { DoneAnswer, HostedDaemon } from '../../../domain/provider/hosted-inbox.ts';
import { inBatches } from '../../../domain/wire/batches.ts';
import { DROP_MAX } from '../../../domain/wire/ops/admin.ts';
import type { AdminOp, ArgsOf } from '../../../domain/wire/rail.ts';
import { silence } from '../connection/gated-broker.ts';
import { Redialled, type RedialOptions } from '../connection/redialled.ts';
import { askRail } from './rail-client.ts';

export function hostedDaemon(
  setting: RedialOptions & { readonly space: string; readonly principal: string },
): HostedDaemon & { close(): Promise<void> } {
  const { space, principal } = setting;
  const line = new Redialled(setting, (broker) => broker);
  const ask = async <O extends AdminOp>(op: O, args: ArgsOf<O>): Promise<DoneAnswer> => {
    const answer = await line.use((broker) => askRail({ broker, space, principal, op, args }));
    if (answer.kind === 'answered') return { kind: 'done' };
    const why = answer.kind === 'unreadable' ? 'its reply is invalid' : silence(answer).why;
    return { kind: 'silent', why: `no delivery daemon takes them (${why})` };
  };
  return {
    handOff: (member) => ask('handOff', { principal: principalOf(member) }),
    async withdraw(member, all) {
      for (const channel of new Set(all.map((entry) => entry.channel))) {
        const ofChannel = all
          .filter((entry) => entry.channel === channel)
          .map(({ entrySeq, seq }): [number, number] => [entrySeq, seq]);
        for (const entries of inBatches(ofChannel, DROP_MAX, () => 0)) {
          const args = { member: memberKey(member), channel, entries, upTo: 0, copies: [], erase: false };
          const answer = await ask('dropEntries', args);
          if (answer.kind === 'silent') return answer;
        }
      }
      return { kind: 'done' };
    },
    close: () => line.close(),
  };
}
