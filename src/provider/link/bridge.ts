/**
 * The bridge: turns deliveries for a hosted agent into pending entries of the member that the agent is mapped to. A
 * delivery is acknowledged upstream once its entry is settled.
 *
 *   G1  Nothing is acknowledged before the member has confirmed it, that is, before its entry is gone. If the entry is
 *       gone because the member's lifecycle was retired, the delivery goes to the next lifecycle instead. If the member
 *       may no longer read it, it is placed again (G4, G5).
 *   G2  What is known of an entry (where it is stored, that it is settled) is written to disk before it is acted upon.
 *       So a delivery that is repeated after a crash finds its entry, and if the entry is settled, the delivery counts
 *       as confirmed.
 *   G3  If the space does not answer or the disk cannot be written, the bridge tries again. Nothing is acknowledged
 *       meanwhile, and nothing is lost.
 *   G4  A delivery that can never become an entry, or that the member may not read although it may read others of this
 *       node, is skipped: the server records that, and only then it is acknowledged. Otherwise it would block everything
 *       behind it. Of a server that keeps no such record, only the log tells.
 *   G5  While the member may read nothing of this node, its deliveries wait. So they do behind a direct message that it
 *       may not read.
 *   G6  An entry that was lost with INBOX or with its end is not settled (`witnesses.ts`). Unless a rebuild has brought
 *       it back, it is stored again.
 *   G7  If the server's cursor has passed a delivery that the member has not confirmed, its entry is withdrawn. That
 *       does not settle the message: the server may send it again under a new number. A delivery's number is on disk
 *       before its entry is stored, so that this also holds after a crash between the store and the mark.
 *   G8  Agents of one member share the entry of a message, by its id in INBOX. If it is withdrawn for one of them, it is not
 *       settled for the others, and they store it again (`withdrawals.ts`).
 *
 * Each agent has rounds of its own (`bridged-agent.ts`), so none waits for another. The machine `bridge-rounds` says when
 * they run.
 */
import { type Actor, type AnyActorRef, createActor, toPromise } from 'xstate';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { isSameMember, type Member } from '../../domain/names.ts';
import { bridgeRoundsMachine } from '../../machines/provider/bridge-rounds.machine.ts';
import { ask } from '../../services/bind-effects.ts';
import { type BridgeServices, NoAnswer } from './bridge-services.ts';
import { BridgedAgent } from './bridged-agent.ts';
import type { Certified, Deliveries, Delivery } from './ports.ts';

export interface BridgeOptions extends BridgeServices {
  /** Hosted name → member, as of the start. The member's lifecycle may change later. */
  readonly members: ReadonlyMap<string, Member>;
}

interface Served {
  readonly agent: BridgedAgent;
  readonly rounds: Actor<typeof bridgeRoundsMachine>;
}

export class Bridge implements Deliveries {
  readonly #options: BridgeOptions;
  readonly #served = new Map<string, Served>();
  #parent: AnyActorRef | undefined;
  #isStopped = false;

  constructor(options: BridgeOptions) {
    this.#options = options;
  }

  runUnder(link: AnyActorRef): void {
    this.#parent = link;
  }

  take(delivery: Delivery): void {
    this.#agentOf(delivery)?.take(delivery);
  }

  certified(certified: Certified): void {
    this.#agentOf(certified)?.certified(certified.cursor);
  }

  /** Number of entries that are not settled yet, over all agents. */
  get owed(): number {
    return [...this.#served.values()].reduce((sum, { agent }) => sum + agent.owed, 0);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    const actors = [...this.#served.values()].map(({ rounds }) => rounds);
    for (const rounds of actors) if (rounds.getSnapshot().status === 'active') rounds.send({ type: 'stop.requested' });
    await Promise.all(actors.map(toPromise));
  }

  /** Starts the rounds of an agent that is new. */
  #agentOf({ agentId, agent: name }: Delivery | Certified): BridgedAgent | undefined {
    const member = this.#options.members.get(name);
    if (member === undefined || this.#isStopped) return undefined;
    const known = this.#served.get(agentId);
    if (known !== undefined) return known.agent;
    const hostedNames = [...this.#options.members].flatMap(([each, its]) => (isSameMember(its, member) ? each : []));
    const agent = new BridgedAgent({ agentId, name, member, hostedNames }, this.#options);
    const place = { id: `bridge-rounds.${name}`, ...(this.#parent && { parent: this.#parent }) };
    this.#served.set(agentId, { agent, rounds: createActor(bindRounds(agent, this.#options), place).start() });
    return agent;
  }
}

function bindRounds(agent: BridgedAgent, { journal, tally, pollMs }: BridgeServices): typeof bridgeRoundsMachine {
  const { agentId, name } = agent;
  return bridgeRoundsMachine.provide({
    actors: {
      awaitWork: ask(async () => {
        await agent.workDue();
        return { type: 'work.due' };
      }),
      runRound: ask(async () => {
        try {
          return await agent.round();
        } catch (error) {
          if (error instanceof NoAnswer) {
            tally.add('bridge.silent');
            journal.tell('link.bridge-waiting', { agentId, why: error.message });
          }
          tally.add('bridge.held-up');
          return { type: 'round.failed', code: (error as { code?: string }).code, message: messageOf(error) };
        }
      }),
    },
    actions: {
      tellHeldUp: (_, { message }) => journal.tell('link.bridge-held-up', { agent: name, agentId, why: message }),
    },
    delays: { tryAgain: pollMs },
  });
}
