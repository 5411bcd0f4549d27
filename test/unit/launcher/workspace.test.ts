import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { portsOf } from '../../../src/services/local/broker/broker.ts';
import { brokerFolder, nearestRoot, workspaceRoot } from '../../../src/services/local/workspace/workspace.ts';

let home: string;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'plane3-workspace-'));
});
afterEach(() => rmSync(home, { recursive: true, force: true }));

it('the search for a workspace skips a .cotal folder in the home directory until a mesh was started there', () => {
  const project = join(home, 'project', 'src');
  mkdirSync(project, { recursive: true });
  for (const name of ['bin', 'meshes']) mkdirSync(join(home, '.cotal', name), { recursive: true });
  expect(nearestRoot(project)).toBeUndefined();
  expect(() => workspaceRoot(home)).toThrow(`${home} is not a workspace`);
  mkdirSync(join(home, '.cotal', 'broker'));
  expect(nearestRoot(project)).toBe(home);
  mkdirSync(join(home, 'project', '.cotal'));
  expect(nearestRoot(project)).toBe(join(home, 'project'));
});

it.each([
  [['sessions', 'mcp'], false],
  [['sessions', '.gitignore', 'delivery.6d61696e.stopped', 'space.6d61696e', 'up.lock'], false],
  [['sessions', 'auth'], true],
  [['sessions', 'space.6d61696e/delivery.creds'], true],
  [['.gitignore'], true],
])('a .cotal with %j is a workspace: %s', (names, isWorkspace) => {
  for (const name of names) mkdirSync(join(home, '.cotal', name), { recursive: true });
  expect(nearestRoot(home) === home).toBe(isWorkspace);
});

it('a broker’s ports file is found in a directory whose name has glob characters', () => {
  const root = join(home, 'app [id] {a,b}');
  mkdirSync(brokerFolder(root), { recursive: true });
  writeFileSync(join(brokerFolder(root), 'nats-server_7.ports'), '{"nats":["nats://127.0.0.1:4222"]}');
  expect([portsOf(root, 7), portsOf(root, 8)]).toEqual(['nats://127.0.0.1:4222', undefined]);
});
