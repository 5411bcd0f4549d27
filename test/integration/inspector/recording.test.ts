import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { replay } from '../../../src/inspector/replay.ts';
import { watchProcess } from '../../../src/inspector/watch.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { BODY, compared, histories, recordHistory } from '../../support/delivery/histories.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';

let mesh: Mesh;
beforeEach(async () => {
  mesh = await startMesh();
  process.env.COTAL_HOME = mesh.root;
});
afterEach(() => mesh.dispose());

const SITUATIONS: Record<string, string> = {
  'a-quiet-day': 'a member joins, reads and leaves',
  'the-broker-restarts': 'the broker restarts',
  'the-lease-is-lost': 'the daemon loses its lease',
};

describe('a recording of a real daemon', () => {
  it.each(Object.keys(histories).map((name) => [SITUATIONS[name] ?? name, name]))(
    'the state transitions recorded while %s replay identically, and contain no post body, token or key',
    async (_, name) => {
      const file = await recordHistory({ mesh, name, folder: mesh.root });
      const text = readFileSync(file, 'utf8');
      const { actors, steps, differences, unknown } = replay(file, text);
      expect(differences.filter(({ machine }) => compared.has(machine))).toEqual([]);
      expect(unknown).toEqual([]);
      expect(actors).toBeGreaterThan(8);
      expect(steps).toBeGreaterThan(50);
      expect(text).not.toContain(BODY);
      expect(text).not.toMatch(/\bS[UAO][A-Z2-7]{50,}|eyJ[\w-]{10,}/);
    },
  );

  it('a recording fails to start when its file already exists or cannot be created', () => {
    const name = { root: mesh.root, what: 'delivery', space: mesh.space, journal: new TestJournal() } as const;
    expect(() => watchProcess({ ...name, inspect: 0, record: new URL(import.meta.url).pathname })).toThrow(
      /cannot write the recording .*: it already exists/,
    );
    expect(() => watchProcess({ ...name, inspect: 0, record: '/nowhere/at/all.jsonl' })).toThrow(/ENOENT/);
  });
});
