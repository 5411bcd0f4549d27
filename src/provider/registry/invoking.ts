/** Sends pending invocations to a connection (rule 11), in pages. Each attempt is one frame with the same id. */
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { InvokeFrame } from '../../domain/provider/server-frames.ts';
import { type ProviderAt, seconds } from '../engine/engine.ts';
import { reschedule, returnPending, takePending } from '../engine/invocations.ts';
import type { Attached } from './attached.ts';
import type { NodeState } from './state.ts';

export async function sendInvocations(node: NodeState, attached: Attached): Promise<void> {
  for (let pages = 0; pages < node.limits.pagesPerWake; pages += 1) {
    const provider = node.policy.providerNameForConnection(attached);
    if (provider === undefined || node.policy.gate(attached, node.host.now(), node.limits) !== undefined) return;
    const at = node.at(provider);
    try {
      if (attached.takesOver) await node.bounded(reschedule(node.engine, at));
      attached.takesOver = false;
      const frames = await take(node, at);
      const holds = attached.provider?.name === provider;
      const unsent = frames.filter((frame) => !holds || !node.send(attached, frame));
      if (unsent.length > 0)
        await node.bounded(
          returnPending(
            node.engine,
            at,
            unsent.map((frame) => frame.invocation_id),
          ),
        );
      if (unsent.length > 0 || frames.length < node.limits.pageRows) return;
    } catch (error) {
      node.journal.tell('replay.failed', { ...node.names(attached), reason: messageOf(error) });
      return;
    }
  }
}

/** Takes a page of invocations. If that times out but still takes effect, they were sent to nobody and are returned. */
async function take(node: NodeState, at: ProviderAt): Promise<readonly InvokeFrame[]> {
  const takenAt = seconds(node.engine);
  const taking = takePending(node.engine, at, node.limits.pageRows, takenAt);
  try {
    return await node.bounded(taking);
  } catch (error) {
    node.host.background(putBack(node, { ...at, takenAt }, taking));
    throw error;
  }
}

/** Returns invocations that were taken too late. Never rejects; the alarm finds what is pending again. */
async function putBack(
  node: NodeState,
  at: ProviderAt & { readonly takenAt: number },
  taking: Promise<readonly InvokeFrame[]>,
): Promise<void> {
  try {
    const late = (await taking.catch(() => [])).map((frame) => frame.invocation_id);
    if (late.length > 0) await returnPending(node.engine, at, late, at.takenAt);
  } catch (error) {
    node.journal.tell('replay.failed', { node: node.host.node, reason: messageOf(error) });
  }
}
