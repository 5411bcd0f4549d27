/** The broker holds an open batch beside every limit, so the streams that agents write take none. */
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { startFastIngest } from '@nats-io/jetstream/internal';
import { expect, it } from 'vitest';
import { inboxPrefix } from '../../../src/domain/auth/permissions.ts';
import { updateSpace } from '../../../src/launcher/update-space.ts';
import { compareStore } from '../../../src/services/nats/streams/provision.ts';
import { connectAsAccount, fixtureOfEachTest } from '../../support/agents.ts';
import { Agent } from '../../support/delivery/agent.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';

const fixture = fixtureOfEachTest();
const WRITTEN = [
  ['CHAT_main', 'cotal.main.chat.local.alice.team'],
  ['KV_cotal_presence_main', '$KV.cotal_presence_main.local.alice'],
];

it.each(WRITTEN)('an agent can open neither an atomic nor a fast batch on %s', async (_, subject) => {
  const { connection, credential } = await Agent.add(fixture.mesh, 'alice');
  await expect(jetstream(connection).startBatch(subject, 'x')).rejects.toThrow('atomic publish is disabled');
  const fast = { allowGaps: true, inboxPrefix: inboxPrefix(credential.publicKey) };
  await expect(startFastIngest(connection, subject, 'x', fast, 30_000)).rejects.toThrow('batch publish is disabled');
});

it.each(WRITTEN)('an update of a space whose %s takes batches ends them, also an open one', async (name, subject) => {
  const { mesh } = fixture;
  const connection = await connectAsAccount(mesh);
  const { streams } = await jetstreamManager(connection, { checkAPI: false });
  await streams.update(name, { allow_atomic: true });
  const alice = jetstream((await Agent.add(mesh, 'alice')).connection);
  const open = await alice.startBatch(subject, 'x');
  const seen = await compareStore({ connection, space: 'main' });
  expect(seen).toMatchObject({ differences: [], outdated: [{ of: `stream ${name}`, field: 'allow_atomic' }] });

  const keys = { operator: mesh.operator, space: mesh.keys };
  const access = { root: mesh.root, keys, timeoutMs: 30_000, dial: mesh.connect, journal: new TestJournal() };
  expect((await updateSpace(access, seen.outdated)).kind).toBe('ready');
  await expect(open.commit(subject, 'x')).rejects.toThrow();
  await expect(alice.startBatch(subject, 'x')).rejects.toThrow('atomic publish is disabled');
  expect((await streams.info(name)).state.last_seq).toBe(0);
});
