import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { WRANGLER_ENV } from '../../provider/support/wrangler.ts';
import { HostedPlane } from '../../support/provider/hosted-plane.ts';
import { Runbook } from '../../support/runbook.ts';
import { Workstation } from '../../support/workstation.ts';

it('D1 cannot import its export of a long message, but the manual’s commands serve it, with the key that replaced the first', async () => {
  const ws = new Workstation({ ...WRANGLER_ENV, CI: 'true' });
  onTestFinished(() => ws.dispose());
  const d1 = `${resolve('node_modules/.bin/wrangler')} d1`;
  const made = await ws.shell(`export WRANGLER_LOG_PATH=${join(ws.folder, 'logs')}
    cotal hosted init . >&2
    cotal hosted workspace add acme --persist-to .wrangler/state >&2
    cotal hosted workspace rotate acme --persist-to .wrangler/state --json
    ${d1} execute DB --local >&2 --command "INSERT INTO messages (id, workspace_id, type, data, created_at)
      SELECT 'long', id, 'message', json_object('text', hex(zeroblob(55000))), 1 FROM workspaces"
    ${d1} export DB --local --output backup.sql >&2
    ${d1} execute DB --local --persist-to other --file backup.sql >&2`);
  expect(made.stderr).toContain('SQLITE_TOOBIG');

  await new Runbook('runbooks/provider-rollout.md').run('An export with a long message', ws);
  const plane = new HostedPlane(ws);
  plane.key = made.json().key;
  await plane.serve();
  expect((await plane.api('agents', { name: 'ann' })).status).toBe(201);
  expect((await plane.api('dm', { to: 'ann', text: 'new' })).status).toBe(201);
  expect(plane.rows("SELECT length(data ->> 'text') AS n FROM messages ORDER BY rowid")).toEqual([
    { n: 110_000 },
    { n: 3 },
  ]);
}, 400_000);
