import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { commandsOf } from '../../../src/launcher/doctor/mesh-commands.ts';
import { syncFact, syncFacts } from '../../../src/launcher/doctor/sync-fact.ts';
import { saveSettings } from '../../../src/services/local/broker/saved-settings.ts';
import { brokerFolder } from '../../../src/services/local/workspace/workspace.ts';

const commands = commandsOf({ kind: 'background' });

function workspace(settings = {}) {
  const root = mkdtempSync(join(tmpdir(), 'sync-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const store = join(brokerFolder(root), 'store');
  mkdirSync(store, { recursive: true });
  const usual = { version: 1, mode: 'auth', host: '127.0.0.1', port: 1, durability: 'strict', tls: false, spaces: {} };
  saveSettings(root, { ...usual, ...settings });
  return { root, store };
}

it('from a median of 2 ms, names the ceiling and the way to relaxed durability with its risk', () => {
  expect(syncFact([1.9, 80, 0.3], commands, true)).toMatchObject({ ok: true, words: 'a sync takes 1.9 ms' });
  const slow = syncFact([2, 80, 0.3], commands, true);
  expect(slow).toMatchObject({ ok: true, value: { medianMs: 2, copiesPerSecond: 500 } });
  expect(slow.words).toMatch(/500 copies a second\n!.*--durability relaxed.*power cut.*older pending posts/);
});

it('measures in the store and leaves no file; without a store, the time is unknown', () => {
  const { root, store } = workspace();
  expect(syncFacts(root, commands, [])).toMatchObject([{ ok: true, value: { medianMs: expect.any(Number) } }]);
  expect(readdirSync(store)).toEqual([]);
  rmSync(store, { recursive: true });
  expect(syncFacts(root, commands, [])).toMatchObject([{ ok: null }]);
});

it.each([{ durability: 'relaxed' }, { mode: 'open' }, { servers: ['nats://127.0.0.1:1'] }])(
  'measures nothing with %j',
  (settings) => expect(syncFacts(workspace(settings).root, commands, [])).toEqual([]),
);
