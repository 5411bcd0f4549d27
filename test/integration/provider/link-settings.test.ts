/** What the settings of a provider link do. Its socket, its HTTP calls and its time are simulated. */
import type { EventEmitter } from 'node:events';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { CURSOR_CAPABILITY } from '../../../src/domain/provider/capabilities.ts';
import { readLinkNumbers } from '../../../src/domain/provider/link-numbers.ts';
import { parseBase, startHostedLink } from '../../../src/provider/link/hosted-link.ts';
import { MemoryJournal } from '../../support/memory/journal.ts';

const peer = vi.hoisted(() => ({
  dialled: (_socket: EventEmitter) => {},
  sent: (_socket: EventEmitter, _text: string, _written: () => void) => {},
}));

vi.mock('ws', async () => {
  const { EventEmitter } = await import('node:events');
  class WebSocket extends EventEmitter {
    static readonly OPEN = 1;
    readonly readyState = 1;
    constructor() {
      super();
      queueMicrotask(() => peer.dialled(this));
    }
    send(text: string, written: () => void) {
      queueMicrotask(() => peer.sent(this, text, written));
    }
    close() {}
    terminate() {}
  }
  return { WebSocket };
});

beforeEach(() => {
  vi.useFakeTimers({ now: 0 });
  // The random part of a wait is half of its range.
  vi.spyOn(Math, 'random').mockReturnValue(0.5);
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

const accepted = {
  provider: { name: 'broker', instance_id: 'one' },
  accepted_capabilities: [{ name: CURSOR_CAPABILITY, accepted: true }],
};

/** Runs a link for `forMs`, and returns when what happened. `refuses`: the error's fields, by type of request. */
async function ran(
  env: Record<string, string>,
  of: { forMs: number; stalls?: 'dial' | 'write'; refuses?: Record<string, object>; agents?: string[] },
) {
  const times: Record<string, number[]> = {};
  const note = (what: string) => {
    times[what] = [...(times[what] ?? []), Date.now()];
  };
  peer.dialled = (socket) => {
    note('dial');
    if (of.stalls !== 'dial') socket.emit('open');
  };
  peer.sent = (socket, text, written) => {
    if (of.stalls === 'write') return;
    written();
    const { type, id } = JSON.parse(text);
    note(type);
    const refusal = of.refuses?.[type];
    const answer = refusal
      ? { type: 'error', ok: false, code: 'busy', message: 'not now', ...refusal }
      : { type: 'reply', ok: true, data: type === 'node.register' ? accepted : {} };
    if (id !== undefined) socket.emit('message', JSON.stringify({ v: 1, id, ...answer }), false);
  };
  const journal = new MemoryJournal();
  const link = startHostedLink({
    base: parseBase('http://127.0.0.1'),
    node: { nodeId: 'n', nodeName: 'n', provider: { name: 'broker', instance: 'one' }, version: 'test', maxAgents: 1 },
    agents: of.agents ?? [],
    numbers: readLinkNumbers(env),
    tokens: { kind: 'read', read: () => 'nt_test' },
    deliveries: { take: () => {} },
    journal,
  });
  onTestFinished(() => link.stop());
  await vi.advanceTimersByTimeAsync(of.forMs);
  return { times, lastError: link.health().lastError };
}

const suggests = (ms: number) => ({ 'node.register': { retry_after_ms: ms } });

it('a provider link whose socket does not open gives up the attempt after COTAL_PROVIDER_CONNECT_MS', async () => {
  const { lastError } = await ran({ COTAL_PROVIDER_CONNECT_MS: '700' }, { forMs: 1_000, stalls: 'dial' });
  expect(lastError).toMatchObject({ code: 'connect_timeout', at: 700 });
});

it('a provider link whose frame is not written gives up the attempt after COTAL_PROVIDER_WRITE_MS', async () => {
  const { lastError } = await ran({ COTAL_PROVIDER_WRITE_MS: '700' }, { forMs: 1_000, stalls: 'write' });
  expect(lastError).toMatchObject({ code: 'write_failed', at: 700 });
});

it('a provider link whose HTTP call is not answered gives it up after COTAL_PROVIDER_HTTP_MS', async () => {
  // Node's own timer behind this signal cannot be simulated.
  vi.spyOn(AbortSignal, 'timeout').mockImplementation((ms) => {
    const late = new AbortController();
    setTimeout(() => late.abort(new DOMException('late', 'TimeoutError')), ms);
    return late.signal;
  });
  vi.spyOn(globalThis, 'fetch').mockImplementation(
    (_, init) => new Promise((_, fail) => init?.signal?.addEventListener('abort', () => fail(init.signal?.reason))),
  );
  const { lastError } = await ran({ COTAL_PROVIDER_HTTP_MS: '700' }, { forMs: 1_000, agents: ['Ann'] });
  expect(lastError).toEqual({ code: 'directory_unavailable', message: 'Ann: timeout', at: 700 });
});

it('a connected provider link sends a heartbeat every COTAL_PROVIDER_HEARTBEAT_MS', async () => {
  const { times } = await ran({ COTAL_PROVIDER_HEARTBEAT_MS: '700' }, { forMs: 2_000 });
  expect(times['node.heartbeat']).toEqual([0, 700, 1_400]);
});

it('a provider link whose inventory is refused sends it again after COTAL_PROVIDER_INVENTORY_AGAIN_MS', async () => {
  const refuses = { 'inventory.sync': {} };
  const { times } = await ran({ COTAL_PROVIDER_INVENTORY_AGAIN_MS: '700' }, { forMs: 2_000, refuses });
  expect(times['inventory.sync']).toEqual([0, 700, 1_400]);
});

it('the wait of a provider link that keeps being refused doubles up to COTAL_PROVIDER_BACKOFF_LIMIT_MS', async () => {
  const env = { COTAL_PROVIDER_BACKOFF_MS: '400', COTAL_PROVIDER_BACKOFF_LIMIT_MS: '1200' };
  const { times } = await ran(env, { forMs: 3_000, refuses: { 'node.register': {} } });
  // Three quarters of 400, 800, 1200 and 1200.
  expect(times.dial).toEqual([0, 300, 900, 1_800, 2_700]);
});

it('a provider link adds a random part of COTAL_PROVIDER_JITTER_MS to the wait that the server suggests', async () => {
  const { times } = await ran({ COTAL_PROVIDER_JITTER_MS: '80' }, { forMs: 3_000, refuses: suggests(2_000) });
  expect(times.dial).toEqual([0, 2_040]);
});

it.each([
  ['follows a suggested wait of exactly', 2_000, 2_125],
  ['uses its own back-off in place of a suggested wait above', 2_001, 750],
])('a refused provider link %s COTAL_PROVIDER_GUIDANCE_MOST_MS', async (_, suggested, waited) => {
  const env = { COTAL_PROVIDER_GUIDANCE_MOST_MS: '2000' };
  const { times } = await ran(env, { forMs: 2_200, refuses: suggests(suggested) });
  expect(times.dial).toEqual([0, waited]);
});
