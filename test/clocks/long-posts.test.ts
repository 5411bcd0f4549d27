import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { LongPosts } from '../../src/connectors/mcp/long-posts.ts';
import { memberKey } from '../../src/domain/names.ts';
import { namesIn } from '../../src/services/local/workspace/files.ts';

it('the MCP server keeps a long post although its folder is full of posts from the future', () => {
  const member = { owner: 'local', actor: 'ahead', uid: 'u'.repeat(26) };
  const folder = join(process.env.COTAL_HOME, 'mcp', memberKey(member));
  mkdirSync(folder, { recursive: true });
  for (let n = 0; n < 1_000; n++) writeFileSync(join(folder, `${Date.now() + 3_600_000}.${n}.earlier`), '');
  new LongPosts(expect.unreachable).keep(member, { channel: 'team', id: 'new' });
  expect(namesIn(folder).filter((name) => name.endsWith('.json'))).toHaveLength(1);
});
