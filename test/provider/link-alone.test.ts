/**
 * The provider link against a peer that does what no server of ours would: its own rules, alone.
 */
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { WebSocket } from 'ws';
import { resolving } from '../support/resolver.ts';
import { until } from '../support/until.ts';
import { deliverOf, type FakePeer, obliging, openFakePeer, refusing } from './support/fake-peer.ts';
import { Linked, type LinkedOptions } from './support/linked.ts';
import { CURSOR, type Heard } from './support/peer.ts';

describe('the WebSocket client of cotal provider, against a fake server', () => {
  let peer: FakePeer;
  let links: Linked[] = [];
  beforeEach(async () => {
    peer = await openFakePeer();
  });
  afterEach(async () => {
    for (const link of links) await link.leave();
    links = [];
    await peer.close();
  });
  const linked = (more: Partial<LinkedOptions> = {}): Linked => {
    const link = new Linked({ url: peer.url, node: 'n1', token: 'nt_live_planted_secret', agents: ['Ann'], ...more });
    links.push(link);
    return link;
  };
  const frames = (type: string): Heard[] =>
    peer.connections.flatMap((each) => each.heard.filter((frame) => frame.type === type));
  const failed = (link: Linked, code: string, times = 1) =>
    until(
      () => Number(link.health.counters[`failures{${code}}`] ?? 0) >= times,
      () => link.health,
      30_000,
    );

  it('the provider link sends node.register and nothing else until the server accepts the registration', async () => {
    peer.answer = () => undefined;
    const link = linked({ numbers: { registerMs: 400 } });
    await failed(link, 'register_timeout', 2);
    expect(new Set(peer.connections.flatMap((each) => each.heard.map((frame) => frame.type)))).toEqual(
      new Set(['node.register']),
    );
    expect(link.healths.some((health) => health.connected)).toBe(false);
  });

  it('a new message is no repeat if a restored server gives it a used number, and a known one is at any number', async () => {
    peer.answer = obliging();
    const link = linked({ confirms: false });
    for (const [i, ids] of [['old'], ['new', 'old']].entries()) {
      await until(() => peer.connections[i]?.heard.some(({ type }) => type === 'inventory.sync'), 'its cursor');
      await link.certified('Ann');
      const before = link.deliveries.length;
      for (const [at, id] of ids.entries()) peer.connections[i].say({ ...deliverOf('Ann', at + 1), msg_id: id });
      await until(
        () => link.deliveries.length === before + ids.length,
        () => link.health,
      );
      peer.connections[i].close(1012);
    }
    expect(link.deliveries.map(({ isRepeat }) => isRepeat)).toEqual([false, false, true]);
  });

  it.each([
    ['Ready', obliging()],
    ['BackingOff', refusing('provider_instance_conflict', { retry_after_ms: 50_000 })],
  ])(
    'a reply that overtakes the callback of the register’s write leads through Registering to %s',
    async (state, answer) => {
      const { send } = WebSocket.prototype;
      const spy = vi.spyOn(WebSocket.prototype, 'send').mockImplementation(function (text, written) {
        if (!text.includes('node.register')) return send.call(this, text, written);
        this.once('message', () => setImmediate(written));
        send.call(this, text);
      });
      onTestFinished(() => spy.mockRestore());
      peer.answer = answer;
      const link = linked();
      await link.is(state);
      const moves = link.told.filter(({ event }) => event === 'link.moved').map(({ facts }) => facts.to);
      expect(moves).toEqual(['TransportConnected', 'Registering', state]);
      expect(link.told.filter(({ event }) => event === 'link.failed')).toEqual([]);
    },
  );

  it('the provider link closes its socket when its registration is refused, and keeps none open while it waits to retry', async () => {
    // Longer than a busy machine takes to look: what is seen of the first link is its wait.
    peer.answer = refusing('provider_instance_conflict', { retry_after_ms: 50_000 });
    const link = linked();
    await until(
      () => link.health.state === 'BackingOff' && link.health.nextRetryAt !== null,
      () => link.health,
    );
    await until(() => peer.connections.every((each) => !each.isOpen()), 'every socket is closed');
    expect(link.health.transport).toEqual({ open: false, since: null });
    expect(peer.connections.length).toBe(1);
    expect(link.told.find(({ event }) => event === 'link.waiting')?.facts.waitMs).toBeGreaterThanOrEqual(50_000);
    expect(link.told.find(({ event }) => event === 'link.waiting')?.facts.waitMs).toBeLessThanOrEqual(50_010);
    peer.answer = refusing('provider_instance_conflict', { retry_after_ms: 20 });
    const next = linked();
    await until(() => next.health.lastError, 'its refusal');
    peer.answer = obliging();
    await next.certified('Ann');
    expect(next.health.previousError?.code).toBe('provider_instance_conflict');
  });

  it.each([
    [
      'waits for the retry delay that is given in the error’s text',
      { message: 'taken (retry_after_ms=150)' },
      150,
      160,
    ],
    ['uses its own back-off instead of a retry delay of zero', { retry_after_ms: 0 }, 10, 20],
    ['uses its own back-off instead of a negative retry delay', { retry_after_ms: -1 }, 10, 20],
    ['uses its own back-off instead of a retry delay of 10^12 ms', { retry_after_ms: 1e12 }, 10, 20],
    ['uses its own back-off instead of a retry delay that is not a number', { retry_after_ms: 'soon' }, 10, 20],
    ['uses its own back-off if no retry delay is given', {}, 10, 20],
  ])('when the server refuses its registration, the provider link %s', async (_, more, least, most) => {
    peer.answer = refusing('provider_instance_conflict', more);
    const link = linked();
    const waiting = await until(
      () => link.told.find(({ event }) => event === 'link.waiting'),
      () => link.health,
    );
    expect(waiting.facts.waitMs).toBeGreaterThanOrEqual(least);
    expect(waiting.facts.waitMs).toBeLessThanOrEqual(most);
    peer.answer = obliging();
    await link.certified('Ann');
  });

  it('the provider link keeps retrying instead of serving agents when the server cannot resume from the last ack', async () => {
    peer.answer = (frame, connection) =>
      connection.say({
        type: 'reply',
        id: frame.id,
        ok: true,
        data: {
          provider: frame.provider,
          accepted_capabilities: [{ name: CURSOR, accepted: false, reason: 'unknown' }],
        },
      });
    const link = linked();
    await until(
      () => Number(link.health.counters['registrations.rejected{cursor_not_accepted}'] ?? 0) >= 2,
      () => link.health,
    );
    expect(link.healths.some((health) => health.connected)).toBe(false);
    expect(frames('inventory.sync')).toEqual([]);
  });

  it('the provider link drops the connection, without an ack, if a post arrives before its registration is accepted', async () => {
    peer.answer = (frame, connection) => {
      if (frame.type === 'node.register') connection.say(deliverOf('Ann', 1));
    };
    const link = linked();
    await failed(link, 'early_deliver', 2);
    expect(frames('delivery.ack')).toEqual([]);
    expect(link.deliveries).toEqual([]);
  });

  it('the provider link neither surfaces nor acks a post that arrives before the server has said where its agent resumes', async () => {
    const ready = obliging();
    peer.answer = (frame, connection) => {
      ready(frame, connection);
      if (frame.type === 'node.register') connection.say(deliverOf('Ann', 1));
    };
    const link = linked();
    await link.certified('Ann');
    expect(link.deliveries).toEqual([]);
    expect(link.health.counters['deliveries{uncertified}']).toBe(1);
    expect(frames('delivery.ack')).toEqual([]);
  });

  it('given posts 1, 2, 2 and 4, the provider link surfaces only 1 and 2, then disconnects because 3 is missing', async () => {
    const link = linked();
    await link.certified('Ann');
    const [connection] = peer.connections;
    for (const seq of [1, 2, 2, 4]) connection?.say(deliverOf('Ann', seq));
    await failed(link, 'sequence_gap');
    expect(link.seqs('Ann')).toEqual([1, 2]);
    expect(connection?.heard.filter((frame) => frame.type === 'delivery.ack').map((frame) => frame.up_to_seq)).toEqual([
      1, 2, 2,
    ]);
    expect(link.told.filter(({ event }) => event === 'link.gap')[0]?.facts).toMatchObject({ expected: 3, seq: 4 });
  });

  it('the provider link sends one cumulative ack for posts confirmed in reverse order, once the first is confirmed too', async () => {
    const link = linked({ confirms: false });
    await link.certified('Ann');
    for (const seq of [1, 2, 3]) peer.connections[0]?.say(deliverOf('Ann', seq));
    await link.surfaced('Ann', [1, 2, 3]);
    link.deliveries[2]?.confirm();
    link.deliveries[1]?.confirm();
    link.deliveries[0]?.confirm();
    await until(
      () => frames('delivery.ack').length > 0,
      () => link.health,
    );
    expect(frames('delivery.ack').map((frame) => frame.up_to_seq)).toEqual([3]);
  });

  it('the provider link repeats an ack that the server failed to store, and stops once the server reports it as stored', async () => {
    const oblige = obliging();
    let acks = 0;
    peer.answer = (frame, connection) => {
      if (frame.type !== 'delivery.ack') return oblige(frame, connection);
      acks += 1;
      const error = { type: 'error', id: 'srv_1', ok: false, code: 'storage_failed', message: 'not stored' };
      if (acks <= 2) connection.say(error);
      else oblige(frame, connection);
    };
    const link = linked();
    await link.certified('Ann');
    peer.connections[0]?.say(deliverOf('Ann', 1));
    await until(
      () => frames('delivery.ack').length === 3,
      () => ({ acks: frames('delivery.ack'), health: link.health }),
    );
    const asked = frames('inventory.sync').length;
    // An inventory that has it was answered, and the next one asked for.
    await until(
      () => frames('inventory.sync').length >= asked + 2,
      () => link.health,
    );
    expect(frames('delivery.ack').map((frame) => frame.up_to_seq)).toEqual([1, 1, 1]);
    expect(link.health.counters['acks.again']).toBe(2);
    expect(peer.connections.length).toBe(1);
  });

  it('the provider link surfaces post 4 without waiting for posts 1 to 3 once the server says that it skipped them', async () => {
    const cursors = new Map([['id_Ann', 0]]);
    peer.answer = obliging(cursors);
    const link = linked();
    await link.certified('Ann');
    cursors.set('id_Ann', 3);
    await until(
      () => link.health.cursors[0]?.acked === 3,
      () => link.health,
    );
    peer.connections[0]?.say(deliverOf('Ann', 4));
    await link.surfaced('Ann', [4]);
    expect(link.health.counters.skipped).toBe(3);
    expect(link.told.find(({ event }) => event === 'link.skipped')?.facts).toMatchObject({ from: 1, to: 3 });
  });

  it('the provider link drops the connection when a post that arrived out of order is never sent again', async () => {
    const cursors = new Map([['id_Ann', 0]]);
    peer.answer = obliging(cursors);
    const link = linked();
    await link.certified('Ann');
    peer.connections[0]?.say(deliverOf('Ann', 4));
    cursors.set('id_Ann', 3);
    await failed(link, 'sequence_gap');
    expect(link.seqs('Ann')).toEqual([]);
  });

  it('the provider link starts its reconnect back-off from the beginning after a successful connection', async () => {
    peer.upgrade = (count) => (count <= 4 || count === 6 ? 503 : undefined);
    const link = linked({ numbers: { backOffMs: 20, backOffLimitMs: 10_000 } });
    await until(
      () => link.health.counters.inventories === 1,
      () => link.health,
    );
    const before = link.told.filter(({ event }) => event === 'link.waiting').map(({ facts }) => facts.failures);
    expect(before).toEqual([1, 2, 3, 4]);
    peer.connections[0]?.close(1012);
    await until(
      () => peer.connections.length === 2,
      () => link.health,
    );
    const after = link.told.filter(({ event }) => event === 'link.waiting').map(({ facts }) => facts.failures);
    expect(after.slice(4)).toEqual([1, 2]);
  });

  it('the provider link reconnects after 503 answers, and counts them as failures', async () => {
    peer.upgrade = (count) => (count <= 2 ? 503 : undefined);
    const link = linked();
    await link.certified('Ann');
    expect(link.health.counters['failures{http_503}']).toBe(2);
  });

  it.each([
    ['a configured token', 'nt_live_planted_secret'],
    [
      'a token that it requests from that host',
      {
        kind: 'made',
        workspaceKey: 'rk_live_planted',
        store: { read: () => undefined, write: async ({ token }: { token: string }) => token },
      } as const,
    ],
  ])('the provider link retries until the server’s host name resolves, then connects with %s', async (_, token) => {
    const name = 'node.mesh.invalid';
    let tries = 0;
    resolving(name, () => ++tries > 4);
    peer.table = (request, response) => {
      const data = request.method === 'POST' ? { token: 'nt_live_made' } : undefined;
      if (data === undefined)
        response.writeHead(404).end(JSON.stringify({ ok: false, error: { code: 'agent_not_found' } }));
      else response.writeHead(200).end(JSON.stringify({ ok: true, data }));
    };
    const link = linked({ url: peer.url.replace('127.0.0.1', name), token });
    await link.certified('Ann');
    const lines = link.told.filter(({ event }) => event === 'link.failed').map(({ facts }) => facts.code);
    expect(lines).toEqual(Array(4).fill('EAI_AGAIN'));
    const waits = link.told.filter(({ event }) => event === 'link.waiting').map(({ facts }) => facts);
    expect(waits.map(({ failures }) => failures)).toEqual([1, 2, 3, 4]);
    expect(Number(waits[3]?.waitMs)).toBeGreaterThan(Number(waits[0]?.waitMs));
  });

  it('when looking up an agent gets 503, the provider link retries instead of leaving that agent off its list of agents', async () => {
    let asked = 0;
    peer.table = (_, response) => {
      asked += 1;
      if (asked <= 2) response.writeHead(503).end('{}');
      else
        response.writeHead(404).end(JSON.stringify({ ok: false, error: { code: 'agent_not_found', message: 'none' } }));
    };
    const link = linked();
    await link.certified('Ann');
    expect(link.health.counters['inventories.refused{directory_unavailable}']).toBe(2);
    // Connected, but not served yet: its health says so, and no more after that.
    expect(link.healths).toContainEqual(
      expect.objectContaining({
        connected: true,
        lastError: expect.objectContaining({ code: 'directory_unavailable' }),
      }),
    );
    await until(
      () => link.health.lastError === null,
      () => link.health,
    );
    expect(frames('inventory.sync').every((frame) => (frame.agents as unknown[]).length === 1)).toBe(true);
  });

  it('the provider link still serves its other agents while the lookup of one refused agent keeps failing', async () => {
    let isDown = false;
    const bob = { id: 'id_Bob', location_type: 'via_node', location_node_id: 'n2', provider_name: 'broker' };
    peer.table = (request, response) => {
      if (isDown) response.writeHead(503).end('{}');
      else if (request.url === '/v1/agents/Bob') response.end(JSON.stringify({ ok: true, data: bob }));
      else
        response.writeHead(404).end(JSON.stringify({ ok: false, error: { code: 'agent_not_found', message: 'none' } }));
    };
    const link = linked({ agents: ['Ann', 'Bob'] });
    // Ann has her cursor before Bob is looked up.
    await until(
      () => link.health.refused.length > 0,
      () => link.health,
    );
    expect(link.health.refused).toEqual([{ agent: 'Bob', code: 'agent_location_conflict' }]);
    isDown = true;
    const { attempt } = link.health;
    peer.connections.at(-1)?.close(1012);
    await until(
      () => link.health.attempt > attempt,
      () => link.health,
    );
    await link.certified('Ann');
  });

  it('the provider link drops a server that answers no request, even if its socket is open and sends frames', async () => {
    const link = linked({ numbers: { deadMs: 3_000, inventoryMs: 100 } });
    await link.certified('Ann');
    const before = Number(link.health.counters['failures{no_reply}'] ?? 0);
    peer.answer = (frame, connection) => {
      if (frame.type === 'node.heartbeat') connection.say({ type: 'reply', id: 'nobody asked', ok: true, data: {} });
    };
    await failed(link, 'no_reply', before + 1);
    expect(Number(link.health.counters['frames.unasked{reply}'])).toBeGreaterThan(0);
  });

  it.each([
    ['waiting to retry', 'BackingOff'],
    ['registering', 'Registering'],
  ] as const)(
    'the provider link ends at once when it is stopped while %s, and does not reconnect',
    async (_, state) => {
      peer.answer =
        state === 'BackingOff' ? refusing('provider_instance_conflict', { retry_after_ms: 300 }) : () => undefined;
      const link = linked();
      await until(
        () => link.health.state === state,
        () => link.health,
      );
      link.link.stop();
      expect(await link.link.ended).toEqual({
        end: 'stopped',
        failure: state === 'BackingOff' ? expect.anything() : null,
      });
      await until(() => peer.connections.every((each) => !each.isOpen()), 'the socket is closed');
      // Longer than any wait of this link: another link comes and goes, and nobody else has dialled.
      const { length } = peer.connections;
      peer.answer = refusing('provider_instance_conflict', { retry_after_ms: 400 });
      const other = linked();
      await until(
        () => other.health.attempt >= 3,
        () => other.health,
      );
      expect(peer.connections.length - other.health.attempt).toBeLessThanOrEqual(length);
    },
  );

  it('the provider link skips and counts unreadable frames, and logs each kind once', async () => {
    const link = linked();
    await link.certified('Ann');
    const [connection] = peer.connections;
    for (const text of ['{', '[]', '{"v":1,"type":"deliver"}', '{', '{"v":1,"type":"action.invoke"}'])
      connection?.say(text);
    connection?.say(deliverOf('Ann', 1));
    await link.surfaced('Ann', [1]);
    expect(link.health.counters).toMatchObject({
      'frames.unreadable{not-json}': 2,
      'frames.unreadable{shape}': 1,
      'frames.unreadable{deliver}': 1,
      'frames.unreadable{action.invoke}': 1,
    });
    expect(link.told.filter(({ event }) => event === 'link.unreadable').length).toBe(4);
  });

  it('the provider link logs its state changes when it is rejected, and never logs the token', async () => {
    peer.answer = refusing('provider_instance_conflict', { retry_after_ms: 20, message: 'held by another' });
    const link = linked();
    await until(
      () => link.health.attempt >= 2,
      () => link.health,
    );
    peer.answer = obliging();
    await link.certified('Ann');
    const moves = link.told.filter(({ event }) => event === 'link.moved').map(({ facts }) => facts.to);
    expect(moves.slice(0, 3)).toEqual(['TransportConnected', 'Registering', 'BackingOff']);
    expect(JSON.stringify([link.told, link.healths])).not.toContain('planted_secret');
  });

  it('the provider link dials again if the server refuses a skip because the token of its open socket has ended', async () => {
    const link = linked({ confirms: false });
    await link.certified('Ann');
    peer.connections[0].say(deliverOf('Ann', 1));
    await link.surfaced('Ann', [1]);
    peer.table = (_, response) => response.writeHead(401).end('{"ok": false, "error": {"code": "unauthorized"}}');
    expect(await link.deliveries[0].skip('too large')).toMatchObject({ kind: 'unavailable' });
    await until(() => peer.connections.length === 2, 'it dials again');
  });

  it.each([
    ['two lines long', 'nt_live_one\nnt_live_two'],
    ['not valid in an HTTP header', 'nt_live_ł'],
  ])('the provider link retries while its token is %s, and connects once the token is valid', async (_, unfit) => {
    let token = unfit;
    const link = linked({ token: () => token });
    await failed(link, 'dial_refused', 2);
    expect(peer.connections).toEqual([]);
    expect(JSON.stringify([link.told, link.healths])).not.toContain('nt_live');
    token = 'nt_live_planted_secret';
    await link.certified('Ann');
  });
});
