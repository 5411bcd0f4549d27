import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { followJoined } from '../../../src/cli/posts/rejoin.ts';
import { JoinedChannels } from '../../../src/services/local/workspace/joined-channels.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'plane3-joined-'));
});
afterEach(() => {
  rmSync(root, { recursive: true, force: true });
});

const HEADS = ['a', 'b', 'c', 'd'];
const EACH = 10;
const bob = { owner: 'local', actor: 'bob', uid: 'u'.repeat(26) };

it('concurrent joins by one agent all end up in its list of joined channels', async () => {
  const children = HEADS.map((head) =>
    fork(
      fileURLToPath(new URL('../../support/join-child.ts', import.meta.url)),
      [root, 'main', 'bob', head, String(EACH)],
      { execArgv: ['--conditions=plane3-source'] },
    ),
  );
  await Promise.all(children.map((child) => once(child, 'message')));
  const ended = children.map((child) => once(child, 'exit'));
  for (const child of children) child.send('begin');
  expect(await Promise.all(ended)).toEqual(HEADS.map(() => [0, null]));
  const wanted = HEADS.flatMap((head) => Array.from({ length: EACH }, (_, n) => `${head}.${n}`));
  expect([...new JoinedChannels({ root, space: 'main' }, bob).read().keys()].sort()).toEqual(wanted.sort());
});

it('an agent’s list of joined channels keeps a rejoined channel when an outdated removal arrives', async () => {
  const joined = new JoinedChannels({ root, space: 'main' }, bob);
  await joined.add('team.a', { joinedAt: 1 });
  await joined.add('team.a', { joinedAt: 2 });
  await joined.remove('team.a', 1);
  expect([...joined.read()]).toEqual([['team.a', { joinedAt: 2 }]]);
  await joined.remove('team.a', 2);
  expect([...joined.read()]).toEqual([]);
});

it('a follower stays subscribed to its channels while the folder of its workspace has another name', async () => {
  const joined = new JoinedChannels({ root: join(root, 'project'), space: 'main' }, bob);
  await joined.add('team.a');
  const change = vi.fn(async () => {});
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  followJoined({ join: change, leave: change, unsubscribe: change }, joined, new Set(['team.a']), change);
  renameSync(join(root, 'project'), join(root, 'renamed'));
  vi.advanceTimersToNextTimer();
  expect(change).not.toHaveBeenCalled();
});
