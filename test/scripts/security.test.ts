import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { permissionsOf } from '../../src/domain/auth/permissions.ts';
import { deliveryOps } from '../../src/domain/wire/rail.ts';

it('permissions.md says for each subject and verb that an agent may use what it keeps, the bound, and who pays', () => {
  const member = { owner: 'o', actor: 'a', uid: 'u' };
  const profile = { profile: 'agent', space: 'SPACE', member, read: ['READ'], post: ['POST'] } as const;
  const { publish, subscribe } = permissionsOf(profile, 'KEY');
  const subjects = [...publish, ...subscribe].map((line) => line.replace('.o.a', '.AGENT').replace('dlv_o-a-u', 'OWN'));

  const page = readFileSync(new URL('../../docs/reference/permissions.md', import.meta.url), 'utf8');
  const [, section] = /^## What an agent can make the mesh keep$(.*?)^## /ms.exec(`${page}## `);
  const rows = section
    .split('\n')
    .filter((line) => line.startsWith('| '))
    .slice(2)
    .map((line) => line.split('|').slice(1, -1));
  const listed = rows.flatMap(([rights]) => [...rights.matchAll(/`([^`]+)`/g)].map(([, right]) => right));
  expect(listed.sort()).toEqual([...subjects, ...Object.keys(deliveryOps)].sort());
  for (const cells of rows) expect(cells.filter((cell) => cell.trim() !== '')).toHaveLength(4);
});
