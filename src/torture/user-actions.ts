/**
 * Performs the users' actions of a fault run. Agents are told to post, join and leave. Grants and retirements are
 * written here, as a manager would do it, one after the other for each agent.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { jetstreamManager } from '@nats-io/jetstream';
import { inboxPrefix } from '../domain/auth/permissions.ts';
import { memberKey } from '../domain/names.ts';
import { buckets, deliveryConsumer, streams } from '../domain/wire/subjects.ts';
import { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import { askRail } from '../services/nats/rails/rail-client.ts';
import { writeRow } from '../services/nats/rows/rows.ts';
import type { TortureAgent } from './agents.ts';
import type { HistoryFile } from './history-file.ts';
import { MANAGER, SPACE, type TortureMesh } from './mesh.ts';
import type { UserActionStep } from './schedule.ts';

const RETRY_MS = 500;
/** How long to try to write a row, and how often to ask for the withdrawal of copies, before giving up. */
const WRITING_MS = 30_000;
const REVIEWS = 6;
const ANSWER_MS = 5_000;

export class UserActions {
  readonly #mesh: TortureMesh;
  readonly #file: HistoryFile;
  readonly #agents: ReadonlyMap<string, TortureAgent>;
  readonly #turns = new Map<string, Promise<void>>();
  readonly #failed: (step: UserActionStep, error: unknown) => void;
  #revision = 1;

  constructor(of: {
    mesh: TortureMesh;
    file: HistoryFile;
    agents: ReadonlyMap<string, TortureAgent>;
    failed: (step: UserActionStep, error: unknown) => void;
  }) {
    this.#mesh = of.mesh;
    this.#file = of.file;
    this.#agents = of.agents;
    this.#failed = of.failed;
  }

  do(step: UserActionStep): void {
    const agent = this.#agents.get(step.agent);
    if (agent === undefined) throw new Error(`there is no agent "${step.agent}"`);
    switch (step.do) {
      case 'post':
        return agent.tell({ do: 'post', channel: step.channel, id: step.id, mentions: step.mentions });
      case 'join':
      case 'leave':
        return agent.tell({ do: step.do, channel: step.channel });
      case 'careless':
      case 'busy':
      case 'throwing':
      case 'reopen':
        return agent.tell(step);
      case 'grant':
        return this.#inTurn(step, agent, () => this.#grant(agent, step.read));
      case 'retire':
        return this.#inTurn(step, agent, () => this.#retire(agent));
    }
  }

  /** Resolves when every grant and retirement was written or given up. */
  async done(): Promise<void> {
    await Promise.all(this.#turns.values());
  }

  #inTurn(step: UserActionStep, agent: TortureAgent, work: () => Promise<void>): void {
    const before = this.#turns.get(agent.name) ?? Promise.resolve();
    this.#turns.set(
      agent.name,
      before.then(() => (agent.isRetired ? undefined : work())).catch((error: unknown) => this.#failed(step, error)),
    );
  }

  async #grant(agent: TortureAgent, read: string[]): Promise<void> {
    const turn = ++agent.turn;
    const who = () => ({ at: Date.now(), agent: agent.name, uid: agent.member.uid });
    this.#file.write({ kind: 'granting', ...who(), read, turn });
    const row = { name: agent.name, allowSubscribe: read, issuedAllowSubscribe: ['>'], revision: ++this.#revision };
    if (!(await this.#write(agent, { ...row, updatedAt: Date.now() }))) return;
    this.#file.write({ kind: 'granted', ...who(), read, turn });
    for (let tries = 0; tries < REVIEWS; tries++) {
      const withdrawn = await this.#reauthorize(agent);
      if (withdrawn !== undefined) return this.#file.write({ kind: 'reauthorized', ...who(), turn, withdrawn });
      await pause(RETRY_MS);
    }
  }

  async #reauthorize(agent: TortureAgent): Promise<number | undefined> {
    const connection = await this.#mesh.connect('manager');
    const broker = new GatedBroker({
      connection,
      inboxPrefix: inboxPrefix(this.#mesh.managerKey),
      timeoutMs: ANSWER_MS,
      gate: () => (connection.isClosed() ? 'the connection is closed' : undefined),
    });
    const { member } = agent;
    const args = { principal: `${member.owner}.${member.actor}`, lifecycleUid: member.uid };
    const answer = await askRail({ broker, space: SPACE, principal: MANAGER, op: 'reauthorize', args });
    return answer.kind === 'answered' ? answer.data.withdrawn : undefined;
  }

  /** Ends the process first, so that it holds no posts. Then writes the tombstone and deletes the durable consumer. */
  async #retire(agent: TortureAgent): Promise<void> {
    const who = () => ({ at: Date.now(), agent: agent.name, uid: agent.member.uid });
    this.#file.write({ kind: 'retiring', ...who() });
    agent.isRetired = true;
    await agent.kill();
    if (!(await this.#write(agent, { retired: true, retiredAt: Date.now(), revision: ++this.#revision }))) return;
    const connection = await this.#mesh.connect('everything');
    const manager = await jetstreamManager(connection, { checkAPI: false });
    await manager.consumers.delete(streams(SPACE).dlv, deliveryConsumer(agent.member)).catch(() => undefined);
    this.#file.write({ kind: 'retired', ...who() });
  }

  async #write(agent: TortureAgent, value: object): Promise<boolean> {
    const connection = await this.#mesh.connect('manager');
    const deadline = Date.now() + WRITING_MS;
    while (Date.now() < deadline) {
      const bucket = buckets(SPACE).acl;
      const written = await writeRow({ connection, bucket, key: memberKey(agent.member), value });
      if (written.kind === 'stored') return true;
      await pause(RETRY_MS);
    }
    return false;
  }
}
