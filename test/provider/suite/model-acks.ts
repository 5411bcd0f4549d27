/** The model's stray acks: for any kind of row, from a connection at any stage of readiness. */
import type { Agent, Connection, Life } from './model-life.ts';

function stageOf(connection: Connection, agent: Agent): string {
  if (connection.registration !== 'bound') return connection.registration;
  const backlog = connection.declared.get(agent);
  if (backlog === undefined) return connection.reach.has(agent) ? 'withdrawn' : 'not ready';
  const next = connection.next.get(agent);
  if (next === undefined) return 'declaring';
  if (next <= backlog) return 'replaying';
  return next <= agent.posted ? 'draining' : 'live';
}

/** Each kind has the rows above `after`, up to `last`. */
function kindsOf(life: Life, connection: Connection, agent: Agent) {
  const foreign = life.oneOf(life.agents.filter(({ provider }) => provider !== agent.provider));
  const heardBefore = life.all.flatMap(({ peer }) => (peer === connection.peer ? [] : peer.seqs(agent.name)));
  return [
    { kind: 'queued', agent, after: life.sentTo(connection, agent), last: agent.posted },
    { kind: 'replayed', agent, after: agent.cursor, last: Math.max(0, ...heardBefore) },
    { kind: 'acked', agent, after: 0, last: agent.cursor },
    { kind: 'missing', agent, after: agent.posted, last: agent.posted + 5 },
    { kind: 'foreign', agent: foreign, after: foreign.cursor, last: foreign.posted },
  ].filter(({ after, last }) => after < last);
}

/** Prefers a kind of row that this life has not tried at this stage. Sends its ack before its first await. */
export async function strayAck(life: Life, connection: Connection | undefined): Promise<void> {
  if (connection?.isUsable !== true) return;
  life.checkFrames(connection);
  const choices = life.agentsOf(connection.provider).flatMap((own) => {
    const stage = stageOf(connection, own);
    return kindsOf(life, connection, own).map((each) => ({ ...each, title: `${each.kind} while ${stage}` }));
  });
  const untried = choices.filter(({ title }) => !life.tried.has(title));
  const { agent, after, last, title } = life.oneOf(untried.length > 0 ? untried : choices);
  const upTo = after + 1 + Math.floor(life.random() * (last - after));
  life.log.push(`${connection.provider} acks ${agent.name} ${upTo}: ${title}`);
  if (await life.acknowledge(connection, agent, upTo)) life.tried.add(title);
}
