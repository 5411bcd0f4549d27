/** What a node does with the acks that arrive on its sockets (rule 7 of the provider protocol). */
import { expect, it } from 'vitest';
import { deliveredMark } from '../../../src/provider/engine/deliveries.ts';
import { SimulatedNode } from '../../provider/support/simulated-node.ts';

/** Ann was sent two messages whose senders could not store that. */
async function unmarked() {
  const node = new SimulatedNode();
  const peer = await node.bound({}, 'Ann');
  const frames = await node.store('Ann', 2);
  await node.offer(frames);
  return { node, peer, frames };
}

it('an ack counts for a message whose sender has not marked it yet, and the late mark does not undo that', async () => {
  const { node, peer, frames } = await unmarked();
  await peer.ack('Ann', 1);
  const ids = frames.map(({ delivery_id: id }) => id);
  await node.engine.storage.batch([deliveredMark(node.engine, ids)]);
  expect(node.statuses('Ann')).toEqual(['acked', 'delivered']);
});

it('an ack of a message that was not sent is dropped and logged, and a valid one that waits with it counts', async () => {
  const { node, peer } = await unmarked();
  await node.store('Ann');
  await Promise.all([peer.ack('Ann', 3), peer.ack('Ann', 2)]);
  expect(node.statuses('Ann')).toEqual(['acked', 'acked', 'queued']);
  expect(node.log('ack.dropped')).toMatchObject([{ agent: 'Ann', upTo: 3, cursor: 2 }]);
});

it('an ack for a released agent is refused, and does not count for the next agent of that name', async () => {
  const { node, peer } = await unmarked();
  await peer.ask({ type: 'agent.deregister', agent_id: node.idOf('Ann') });
  expect(await peer.ack('Ann', 2)).toMatchObject({ code: 'agent_not_found' });
  await peer.ask({ type: 'agent.register', name: 'Ann' });
  await node.store('Ann', 2);
  await peer.ack('Ann', 2);
  expect(node.statuses('Ann')).toEqual(['queued', 'queued']);
});
