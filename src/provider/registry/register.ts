/**
 * Registers a provider on a connection (rules 3 and 4). Arbitration is followed by one database batch. Then a single
 * synchronous step arbitrates again, supersedes the incumbent, binds the connection, clears its ready set and replies.
 *
 * If anything fails in between, the half-finished binding must not receive deliveries. A rollback is therefore recorded
 * before the batch. It applies only while the database row has our instance.
 */

import { messageOf } from '../../domain/errors/catalogue.ts';
import { type Arbitration, arbitrate } from '../../domain/provider/arbitration.ts';
import { advertises, GUIDANCE_CAPABILITY, judgeCapabilities } from '../../domain/provider/capabilities.ts';
import { closeCodes } from '../../domain/provider/codes.ts';
import type { RegisterFrame } from '../../domain/provider/frames.ts';
import type { ProviderId } from '../../domain/provider/names.ts';
import { modeOf, providerOf } from '../../domain/provider/readiness.ts';
import { conflictFrame, type RegisterReply } from '../../domain/provider/server-frames.ts';
import { dialectOfRegister } from '../dialect/dialect.ts';
import { seconds } from '../engine/engine.ts';
import {
  describeNode,
  type NodeRegistration,
  type ProviderBefore,
  type Registration,
  readStanding,
  registeredRow,
  writeRegistration,
} from '../engine/providers.ts';
import { unstuckOnReturn } from '../engine/stuck.ts';
import type { Attached } from './attached.ts';
import { closeForgotten, lateKey, leave, settle } from './departures.ts';
import { sendInvocations } from './invoking.ts';
import { readyUndeclared, setProviderDeliveryReadiness } from './readiness.ts';
import type { Owed } from './records.ts';
import { replay, replayFailed } from './replay.ts';
import { type NodeState, storageCode } from './state.ts';

interface Request {
  readonly attached: Attached;
  readonly frame: RegisterFrame;
  readonly id: string;
  readonly provider: ProviderId;
}

export async function register(node: NodeState, attached: Attached, frame: RegisterFrame, id: string): Promise<void> {
  const request = { attached, frame, id, provider: providerOf(frame, attached.connection) };
  // An earlier register that was in progress when this one arrived may have failed since and reset the state.
  attached.step({ type: 'register.asked', at: node.host.now() });
  if (frame.node_id !== node.host.node) {
    fail(node, request);
    return node.refuse(attached, id, 'node_id_mismatch', `node_id is not the node of this token`);
  }
  const verdict = contest(node, request);
  if (verdict.outcome === 'conflict') return conflict(node, request, verdict.retryAfterMs);
  let written: Written;
  try {
    written = await write(node, request);
  } catch (error) {
    node.journal.tell('storage.failed', { ...node.names(attached), frame: frame.type, reason: messageOf(error) });
    fail(node, request);
    node.refuse(attached, id, storageCode(error), 'the registration could not be stored');
    return settleOwnedBy(node, attached.connection);
  }
  if (written.outcome === 'closed') return;
  await node.steps.at('register.written');
  if (written.outcome === 'no_node') {
    fail(node, request);
    return node.refuse(attached, id, 'node_not_found', 'the node of this token is not there');
  }
  const again = contest(node, request);
  if (attached.isGone || !attached.socket.isOpen) return settle(node, written.owed);
  if (again.outcome === 'conflict') {
    conflict(node, request, again.retryAfterMs);
    return settle(node, written.owed);
  }
  const before = attached.provider;
  bind(node, request, written, again.supersedes);
  await node.steps.at('register.bound');
  if (before !== undefined && before.name !== request.provider.name) await settleOwnedBy(node, attached.connection);
  await resume(node, request, written);
}

const contest = (node: NodeState, { attached, provider }: Request): Arbitration => {
  const holder = node.holder(provider.name);
  return arbitrate({
    incumbent:
      holder?.provider === undefined || !holder.socket.isOpen
        ? undefined
        : {
            connection: holder.connection,
            instance: holder.provider.instance,
            lastSeen: node.policy.lastSign(holder, node.host.now()),
          },
    challenger: { connection: attached.connection, instance: provider.instance },
    now: node.host.now(),
    limits: node.limits,
  });
};

interface Stored {
  readonly outcome: 'written';
  readonly owed: Owed;
  readonly standing: NodeRegistration;
  readonly registration: Registration;
  readonly row: ProviderBefore;
  readonly reply: Omit<RegisterReply, 'last_heartbeat_at'>;
}
type Written = { readonly outcome: 'no_node' } | { readonly outcome: 'closed' } | Stored;

async function write(node: NodeState, { attached, frame, provider }: Request): Promise<Written> {
  const at = node.at(provider.name);
  const standing = await node.bounded(readStanding(node.engine, at));
  if (standing.node === undefined) return { outcome: 'no_node' };
  // A repeated register keeps the connection's sequences, so it must not set a restored provider online.
  if (!standing.isOnline && attached.provider?.name === provider.name) closeForgotten(node, attached);
  if (attached.isGone) return { outcome: 'closed' };
  const verdicts = judgeCapabilities(frame.capabilities, {
    taken: standing.taken,
    named: frame.provider !== undefined,
  });
  const owed: Owed = {
    connection: attached.connection,
    provider: provider.name,
    instance: provider.instance,
    before: standing.before,
  };
  node.records.owe(owed);
  await node.steps.at('register.owed');
  const registration = {
    ...at,
    instance: provider.instance,
    advertised: frame.capabilities,
    verdicts,
    maxAgents: frame.max_agents,
    tags: frame.tags,
    version: frame.version,
  };
  await node.bounded(writeRegistration(node.engine, registration), lateKey(owed));
  return {
    outcome: 'written',
    owed,
    standing,
    registration,
    row: registeredRow(node.engine, registration, standing.before),
    reply: {
      id: node.host.node,
      ...standing.node,
      status: 'online',
      live: true,
      provider: { name: provider.name, instance_id: provider.instance },
      accepted_capabilities: verdicts.accepted,
      max_agents: frame.max_agents,
      active_agents: standing.agents,
    },
  };
}

/** Binds the connection. This must stay synchronous: nothing here may await. */
function bind(
  node: NodeState,
  { attached, frame, id, provider }: Request,
  written: Stored,
  supersedes: string | undefined,
): void {
  const incumbent = supersedes === undefined ? node.holder(provider.name) : node.sockets.get(supersedes);
  if (incumbent !== undefined && incumbent !== attached) {
    supersede(node, incumbent);
    attached.takesOver = true;
  }
  const held = attached.provider;
  const mode = modeOf(frame);
  // The connection changes its provider, so the old one departs as usual.
  if (held !== undefined && held.name !== provider.name)
    node.records.owe({
      connection: attached.connection,
      provider: held.name,
      instance: held.instance,
      before: undefined,
    });
  const at = node.host.now();
  setProviderDeliveryReadiness(attached, { type: 'register.accepted', at, provider, mode });
  attached.project(null);
  attached.dialect = dialectOfRegister(frame);
  node.records.bind({ connection: attached.connection, provider: provider.name, instance: provider.instance });
  node.records.discharge(written.owed);
  for (const owed of node.records.owed()) {
    if (owed.provider !== provider.name) continue;
    // A departure that is not stored yet: its invocations still count as dispatched.
    attached.takesOver ||= owed.before === undefined;
    // If another unfinished registration of this provider is rolled back, it must restore the row of this one.
    node.records.owe({ ...owed, before: written.row });
  }
  // Waiting rows are looked for now, and then at intervals.
  node.records.retriedAt = at;
  node.watch(Math.min(attached.due, at + node.limits.retryMs));
  node.reply(attached, id, { ...written.reply, last_heartbeat_at: seconds(node.engine) });
  node.journal.tell('provider.bound', { ...node.names(attached), instance: provider.instance, mode });
}

function supersede(node: NodeState, incumbent: Attached): void {
  node.journal.tell('provider.superseded', node.names(incumbent));
  setProviderDeliveryReadiness(incumbent, { type: 'challenger.accepted', at: node.host.now() });
  node.records.unbind(incumbent.connection);
  incumbent.socket.close(closeCodes.superseded, 'superseded');
}

/** After the reply: the agents of an older peer are ready at once, and pending invocations are sent. */
async function resume(node: NodeState, { attached, provider }: Request, written: Stored): Promise<void> {
  const { before, offlineSince } = written.standing;
  attached.takesOver ||= before !== undefined && before.instance !== provider.instance;
  try {
    await readyUndeclared(node, attached, node.at(provider.name));
    await node.bounded(describeNode(node.engine, written.registration));
    if (offlineSince !== undefined) await node.bounded(unstuckOnReturn(node.engine, node.host.node, offlineSince));
  } catch (error) {
    replayFailed(node, attached, error);
  }
  await sendInvocations(node, attached);
  replay(node, attached);
}

function conflict(node: NodeState, request: Request, retryAfterMs: number): void {
  fail(node, request);
  node.journal.tell('provider.conflicted', { ...node.names(request.attached), retryAfterMs });
  const guided = advertises(request.frame.capabilities, GUIDANCE_CAPABILITY);
  node.send(request.attached, conflictFrame(request.id, retryAfterMs, guided));
}

/** After a failed registration nothing may be delivered on this connection (rule 4). */
function fail(node: NodeState, { attached }: Request): void {
  setProviderDeliveryReadiness(attached, { type: 'register.failed', at: node.host.now() });
}

async function settleOwnedBy(node: NodeState, connection: string): Promise<void> {
  for (const owed of node.records.owed()) if (owed.connection === connection) await settle(node, owed);
}

/** Handles `node.deregister`: the provider leaves the connection, which stays open and unbound. */
export async function deregister(node: NodeState, attached: Attached, id: string): Promise<void> {
  leave(node, attached, { type: 'provider.deregistered', at: node.host.now() });
  node.watch(attached.due);
  await settleOwnedBy(node, attached.connection);
  node.reply(attached, id, { id: node.host.node, status: 'offline' });
}
