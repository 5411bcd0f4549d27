/** What release 9b8f58a stored when its `up` was killed after it had mended INBOX and set DLV aside, and before their rebuild. */
import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

it('the mended store of release 9b8f58a is rebuilt, delivers its pending posts, and keeps the old files', async () => {
  const mesh = new MeshSample('9b8f58a', { kind: 'mended' }).withWorkspace();
  const contentsOf = (pattern: string) => globSync(mesh.ws.file(pattern)).map((path) => readFileSync(path, 'base64'));
  const oldFiles = contentsOf('broker/store/damaged/**/*.blk');
  expect(oldFiles).toHaveLength(2);
  expect(contentsOf('broker/*.ports')).toEqual(['']);
  await mesh.expireCredentials();

  const up = await mesh.cotal('up --detach --json --port 0');
  mesh.url = up.json().broker.url;
  expect(up.stderr).toContain('stream INBOX_main has lost some records');
  expect(JSON.parse(mesh.ws.read('space.KEY/losses.json')).rebuilding).toBeUndefined();
  expect(contentsOf('broker/store/damaged/**/*.blk')).toEqual(oldFiles);
  expect(contentsOf('broker/*.ports')).not.toContain('');
  await mesh.expectRecords();
  // Bob had confirmed the first post, but a rebuild may repeat such posts.
  expect(await mesh.inbox('bob')).toEqual(expect.arrayContaining(mesh.expected.surfaces.bob));
  expect(await mesh.inbox('carol')).toEqual(mesh.expected.surfaces.carol);
  await mesh.expectDelivering();
});
