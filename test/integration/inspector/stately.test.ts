/** Stately's own package, as the `inspect` of an embedded manager and of its clients. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInspector } from '@statelyai/inspect';
import { expect, it, onTestFinished } from 'vitest';
import { WebSocketServer } from 'ws';
import { startMesh } from '../../../src/testing/mesh.ts';
import { until } from '../../support/until.ts';

const text = 'confidential';
/** The text of a post, also as bytes; a seed; a JWT; a credential file or a private key. */
const SECRET = new RegExp(`${text}|${[...Buffer.from(text)]}|\\bS[UAO][A-Z2-7]{56}\\b|eyJ[\\w-]{20,}\\.|-BEGIN`);
const HANDSHAKES = ['rail-wait', 'store-proof', 'gate-repair', 'registration'];

function endedMachines(messages: string[]): string[] {
  const events = messages.map((message) => JSON.parse(message));
  const ended = new Set(events.filter(({ snapshot }) => snapshot?.status === 'done').map(({ sessionId }) => sessionId));
  const actors = events.filter(({ type, sessionId }) => type === '@xstate.actor' && ended.has(sessionId));
  return actors.map(({ definition }) => JSON.parse(definition).id);
}

const untilEnded = (messages: string[], machines: string[]) =>
  until(
    () => new Set(endedMachines(messages)).isSupersetOf(new Set(machines)),
    () => endedMachines(messages),
    90_000,
  );

it('Stately’s inspector sees the handshakes and a question, but no post’s text, key or credential', async () => {
  const sent = [];
  const inspector = createInspector(
    { send: (event) => sent.push(JSON.stringify(event)) },
    { serializationDepthLimit: 32 },
  );
  await using mesh = await startMesh({ inspect: inspector.inspect });
  const ann = await mesh.agent('ann', { direct: true });
  const bob = await mesh.agent('bob', { direct: true });
  const stop = new AbortController();
  const working = bob.work(() => text, { signal: stop.signal });
  expect(await ann.ask({ to: 'bob', text })).toMatchObject({ parts: [{ text }] });
  stop.abort();
  await working;
  await bob.close();
  await mesh.manager.retireAgent({ principal: 'local.bob' });
  await mesh.stop();

  await untilEnded(sent, [...HANDSHAKES, 'question', 'retirement', 'eviction', 'daemon', 'host']);
  expect(sent.filter((message) => SECRET.test(message))).toEqual([]);
});

it('examples/stately.ts sends the handshakes of its manager, with whole definitions, dials again after a drop, and ends on SIGTERM', async () => {
  await using mesh = await startMesh();
  await mesh.manager.stop();
  const received = [];
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  onTestFinished(() => server.close());
  server.on('connection', (socket) => socket.on('message', (data) => received.push(String(data))));
  await once(server, 'listening');
  const words = [
    '--conditions=plane3-source',
    'examples/stately.ts',
    mesh.root,
    `ws://127.0.0.1:${server.address().port}`,
  ];
  const example = spawn(process.execPath, words, { env: { ...process.env, COTAL_HOME: mesh.home }, stdio: 'ignore' });
  onTestFinished(() => void example.kill('SIGKILL'));

  await untilEnded(received, HANDSHAKES);
  for (const socket of server.clients) socket.terminate();
  const definitions = () => received.filter((message) => JSON.parse(message).definition?.includes('"id":"host"'));
  await until(() => definitions().length === 2, 'the next socket gets the running machines', 60_000);
  example.kill('SIGTERM');
  expect(await once(example, 'exit')).toEqual([0, null]);
  expect(received.map((message) => JSON.parse(message).definition).join()).not.toMatch(/\[(Object|Array)\]/);
  expect(received.filter((message) => SECRET.test(message))).toEqual([]);
});
