/** A running broker cuts a file of DLV off at a sector of zeros. It then lowers its total, but not its counts by subject. */
import { closeSync, globSync, openSync, readFileSync, writeSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { Agent } from '../../support/delivery/agent.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { hasMark, owedTo } from '../../support/delivery/store.ts';
import { startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const PATIENCE_MS = 60_000;
const CACHED_MS = 25_000;
const POSTS = Array.from({ length: 20 }, (_, n) => `<post ${n}>`.padEnd(600, '.'));

async function surveyed(everyMs) {
  const mesh = await startMesh();
  const running = await startInProcess(mesh, { COTAL_DELIVERY_SURVEY_MS: `${everyMs}` });
  onTestFinished(() => running.stop().then(() => mesh.dispose()));
  const connection = await mesh.connect('delivery');
  const [sender, bob, carol] = await Promise.all(['sender', 'bob', 'carol'].map((name) => Agent.add(mesh, name)));
  return { mesh, running, connection, sender, bob, carol };
}

it('a survey has the copies made again that a running broker has cut off', async () => {
  const { mesh, running, connection, sender, bob, carol } = await surveyed(1_000);
  const post = async (to, channel, texts) => {
    await to.join(channel);
    let last = 0;
    for (const text of texts) last = await sender.post(channel, { text });
    await until(() => hasMark(mesh, connection, to.member, last), running.state, PATIENCE_MS);
  };
  await post(bob, 'small', POSTS);
  // The broker drops its cache of a file when it begins the next.
  await post(carol, 'large', Array(12).fill('x'.repeat(800_000)));

  const { dlv } = streams(mesh.space);
  const files = globSync(`${mesh.root}/.cotal/broker/store/jetstream/*/streams/${dlv}/msgs/*.blk`);
  const path = files.find((each) => readFileSync(each).includes('<post 10>'));
  const file = openSync(path, 'r+');
  writeSync(file, Buffer.alloc(4096), 0, 4096, readFileSync(path).indexOf('<post 10>'));
  closeSync(file);

  // The broker meets the damage when it reads the file. If it still has the file in its cache, each read keeps it there.
  const api = async (what, query) =>
    (await connection.request(`$JS.API.STREAM.${what}.${dlv}`, JSON.stringify(query), { timeout: PATIENCE_MS })).json();
  const isCutOff = async () => {
    await api('MSG.GET', { next_by_subj: '>', seq: 1 });
    const { state } = await api('INFO', { subjects_filter: '>' });
    return Object.values(state.subjects).reduce((sum, count) => sum + count) > state.messages;
  };
  await until(async () => (await isCutOff()) || pause(CACHED_MS, false), 'the file is not cut off', 2 * PATIENCE_MS);

  const got = [];
  const hasAll = async () => {
    for (const { message, text } of await bob.take(POSTS.length, 500)) {
      await message.ackAck();
      got.push(text);
    }
    return got.length >= POSTS.length;
  };
  await until(hasAll, () => got.length, PATIENCE_MS);
  expect(got.toSorted()).toEqual(POSTS.toSorted());
  expect(running.journal.names()).toContain('copies.damaged');
  expect((await owedTo(mesh, connection, carol.member)).entries).toBe(12);
}, 240_000);

it('false alarms beside a busy member repeat no post', async () => {
  const { running, sender, bob } = await surveyed(100);
  // Each count of DLV shows a greater surplus than the one before.
  let counts = 0;
  const { subjects } = StreamStore.prototype;
  const counting = vi.spyOn(StreamStore.prototype, 'subjects').mockImplementation(async function (filter) {
    const read = await subjects.call(this, filter);
    return filter.includes('.dlv.') ? { ...read, messages: read.messages - ++counts } : read;
  });
  onTestFinished(() => counting.mockRestore());
  await bob.join('busy');
  const [sent, got] = [[], []];
  const post = (text) => {
    sent.push(text);
    return sender.post('busy', { text });
  };
  const take = async (most) => {
    for (const { message, text } of await bob.take(most, 500)) {
      await message.ackAck();
      got.push(text);
    }
  };
  // Some posts stay pending, so that each alarm finds the member.
  const isEnough = async () => {
    for (let n = 0; n < 3; n++) await post(`post ${sent.length}`);
    await take(2);
    return counts >= 40 && sent.length >= 90;
  };
  await until(isEnough, () => counts, 3 * PATIENCE_MS);
  await post('last');
  await until(() => take(100).then(() => got.includes('last')), running.state, PATIENCE_MS);
  expect(got).toEqual(sent);
  expect(running.journal.names()).not.toContain('copies.damaged');
}, 300_000);

it('a recovery from damage does not repeat the posts that the daemon has seen confirmed', async () => {
  const { mesh, running, connection, sender, bob } = await surveyed(100);
  await bob.join('busy');
  let last = 0;
  for (const text of POSTS) last = await sender.post('busy', { text });
  await until(() => hasMark(mesh, connection, bob.member, last), running.state, PATIENCE_MS);
  const got = [];
  const take = async (most) => {
    const taken = await bob.take(most, 500);
    await Promise.all(taken.map(({ message }) => message.ackAck()));
    got.push(...taken.map(({ text }) => text));
  };
  await until(() => take(5).then(() => got.length > 0), running.state, PATIENCE_MS);

  // The broker counts copies that it cannot read, as it does after it has cut a file off.
  const { subjects } = StreamStore.prototype;
  const counting = vi.spyOn(StreamStore.prototype, 'subjects').mockImplementation(async function (filter) {
    const read = await subjects.call(this, filter);
    if (!filter.includes('.dlv.')) return read;
    return { ...read, subjects: new Map([...read.subjects].map(([subject, count]) => [subject, count + 10])) };
  });
  onTestFinished(() => counting.mockRestore());
  await until(() => running.journal.names().includes('copies.damaged'), running.state, PATIENCE_MS);
  counting.mockRestore();

  last = await sender.post('busy', { text: 'last' });
  await until(() => hasMark(mesh, connection, bob.member, last), running.state, PATIENCE_MS);
  await until(() => take(100).then(() => got.includes('last')), running.state, PATIENCE_MS);
  expect(got).toEqual([...POSTS, 'last']);
}, 240_000);
