/** One space is backed up while in use, restored on another broker, and from there on a cluster. */
import { randomBytes } from 'node:crypto';
import { copyFileSync, existsSync, lstatSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Agent, connectAgent, textOf } from '../../../src/client/client.ts';
import { readArchive } from '../../../src/launcher/backup/archive.ts';
import { backUp } from '../../../src/launcher/backup/backup.ts';
import type { Credential } from '../../../src/services/credential.ts';
import { findMesh } from '../../../src/services/local/broker/mesh-registry.ts';
import { meshKeys } from '../../../src/services/local/keys/auth-store.ts';
import { agentCredsPath, credsPath, mint } from '../../../src/services/local/keys/mint.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { startNodes } from '../../support/nodes.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { type Ran, Workstation } from '../../support/workstation.ts';

reuseProcess();

const ws = new Workstation({}, { manager: true });
const at = (name: string): string => join(ws.folder, name);
const [space, channel, FILE] = ['main', 'team.plan', at('first.backup')];
const urlOf = (root: string): string => findMesh({ space, root: at(root), home: ws.home })?.url ?? '';
/** What was accepted before the backup began, and what carol has confirmed on the first mesh. */
let accepted: string[];
const confirmed = new Set<string>();

async function cotal(root: string, words: string, code = 0): Promise<Ran> {
  const ran = await ws.run([...words.split(' '), '--root', at(root)]);
  expect(ran.code, `${words}: ${ran.stdout}${ran.stderr}`).toBe(code);
  return ran;
}

/** Always with the credential that the first mesh issued. */
const connect = (root: string, name: string): Promise<Agent> =>
  connectAgent({
    url: urlOf(root),
    creds: readFileSync(agentCredsPath({ root: at('first'), space }, `local.${name}`)),
  });

async function readUpTo(root: string, name: string, last: string, seen = new Set<string>()): Promise<Set<string>> {
  const agent = await connect(root, name);
  for await (const post of agent.read({ follow: true })) {
    seen.add(textOf(post.message).split(' ')[0] ?? '');
    await post.confirm();
    if (seen.has(last)) break;
  }
  await agent.close();
  return seen;
}

beforeAll(async () => {
  await cotal('first', 'up --detach --port 0 --quota 50000 --durability relaxed');
  for (const name of ['alice', 'bob', 'carol']) await cotal('first', `agent add ${name} --read team.> --post team.>`);
  await cotal('first', 'agent add gone');
  await cotal('first', 'agent retire gone');
  await cotal('first', 'timer arm pause --endpoint flow --instance i1 --epoch 1 --at 2200-01-01T00:00:00Z');
  for (const name of ['bob', 'carol']) await cotal('first', `join ${channel} --as ${name}`);
  const alice = await connect('first', 'alice');
  const reading = readUpTo('first', 'carol', 'end', confirmed);
  const posted: string[] = [];
  let isFlowing = true;
  const posting = (async () => {
    for (let n = 0; isFlowing && n < 3000; n++) {
      await alice.post({ channel, text: `${n} ${randomBytes(500).toString('hex')}` });
      posted.push(String(n));
    }
  })();
  // More than the window of bob, who reads nothing.
  await until(() => confirmed.size > 300, 'posts flow', 60_000);

  const keys = await meshKeys({ root: at('first'), space, create: false });
  const dial = (credential: Credential) => connectOnce({ url: urlOf('first'), name: 'test', credential });
  const operator = await dial(await mint(keys, { profile: { profile: 'provisioner', space }, name: 'local.test' }));
  const progress = (step: string): void => {
    if (step.endsWith('channels_main'))
      operator.publish('$KV.cotal_channels_main.meanwhile', '{"deliveryClass":"live"}');
  };
  accepted = [...posted];
  await backUp({ path: FILE, root: at('first'), keys, dial, progress, timeoutMs: 30_000 });
  isFlowing = false;
  await posting;
  await alice.post({ channel, text: 'end' });
  await Promise.all([reading, alice.close(), operator.close()]);
}, 300_000);
afterAll(() => ws.dispose());

it('cotal restore refuses a damaged backup or an existing space, and cotal backup does not overwrite an unrelated file', async () => {
  const whole = readFileSync(FILE);
  const wrong = { cut: whole.subarray(0, -1), flipped: whole.with(5000, ~whole.readUInt8(5000)), notes: 'my notes' };
  for (const [name, data] of Object.entries(wrong)) {
    writeFileSync(at(name), data);
    expect((await cotal('none', `restore ${name}`, 1)).stderr).toContain(`cannot restore ${at(name)}: it `);
  }
  expect(existsSync(at('none'))).toBe(false);
  expect((await cotal('first', `restore ${FILE}`, 1)).stderr).toContain('already has this space');
  await cotal('first', 'backup notes', 1);
  expect(readFileSync(at('notes'), 'utf8')).toBe('my notes');

  await cotal('first', 'agent add late');
  const creds = readFileSync(agentCredsPath({ root: at('first'), space }, 'local.late'));
  await cotal('first', 'agent retire late');
  await cotal('twin', `restore ${FILE}`);
  expect((await cotal('twin', `up --detach --server ${urlOf('first')}`, 1)).stderr).toContain('already has stream');
  await expect(connectAgent({ url: urlOf('first'), creds })).rejects.toThrow(/revoked|authorization/i);
});

it('cotal backup excludes its file from a git repository that does not ignore it', async () => {
  const shell = async (line: string, code = 0): Promise<Ran> => {
    const ran = await ws.shell(line, at('first'));
    expect(ran.code, `${line}: ${ran.stdout}${ran.stderr}`).toBe(code);
    return ran;
  };
  await shell('git init -q . && mkdir store && ln -s store/kept.backup link');
  expect((await shell('cotal backup link')).stderr).toContain('move it out of the repository');
  expect((await shell('git add -A && git ls-files && : > .git/info/exclude')).stdout).not.toContain('kept.backup');
  expect((await shell('echo store > .gitignore && cotal backup link')).stderr).toBe('');
  expect(lstatSync(at('first/link')).isSymbolicLink()).toBe(true);
  expect(readArchive(at('first/store/kept.backup'), () => {})).toMatchObject({ space, version: 2 });

  const { stderr } = await shell('cotal backup - | cotal restore - --root ../piped');
  expect(stderr).toContain('retired or narrowed since have their old rights again');
  expect([existsSync(at('first/-')), existsSync(at('piped/.cotal/auth'))]).toEqual([false, true]);
});

it('pending posts survive a backup, an interrupted restore, and a second backup that is restored on a cluster', {
  timeout: 400_000,
}, async () => {
  await cotal('first', 'down');
  await cotal('second', `restore ${FILE} --keep-credentials`);
  const killed = ws.start(['up', '--detach', '--root', at('second')]);
  const state = at('second/.cotal/space.6d61696e/restore.json');
  await until(() => !existsSync(state) || readFileSync(state, 'utf8').includes('INBOX'), killed.stderr, 60_000);
  killed.kill('SIGKILL');
  await killed.ended;
  await cotal('second', 'up --detach');
  await cotal('second', 'down delivery');
  // The restored mesh has the port and the keys of the original. A crash would have left this credential there.
  const credsOf = (root: string) => credsPath(at(root), space, 'delivery');
  copyFileSync(credsOf('piped'), credsOf('first'));
  for (const words of ['agent retire bob', 'deliver'])
    expect((await cotal('first', words, 1)).stderr).toContain(`belongs to ${at('second')}`);
  await cotal('second', `post ${channel} uncopied --as alice`);
  await cotal('second', 'backup second.backup');
  expect(statSync(at('second.backup')).mode & 0o777).toBe(0o600);
  await cotal('second', 'down');
  await cotal('third', 'restore second.backup --keep-credentials');

  const nodes = await startNodes(ws, ['--durability', 'relaxed', '--root', at('third')]);
  await cotal('third', `up --detach --server ${nodes.map(({ url }) => url)} --replicas 3`);

  await cotal('third', `post ${channel} new --as alice`);
  const [bob, carol] = await Promise.all([readUpTo('third', 'bob', 'new'), readUpTo('third', 'carol', 'new')]);
  const numbered = Array.from({ length: Math.max(accepted.length, bob.size - 2) }, (_, n) => String(n));
  expect([...bob]).toEqual([...numbered, 'uncopied', 'new']);
  expect([carol.has('0'), carol.has('uncopied')]).toEqual([false, true]);
  const shown = {
    'channel list': /meanwhile +live/,
    'timer list': /pause.*armed/,
    'agent list': /gone.*retired/,
    doctor: /store/,
  };
  for (const [words, text] of Object.entries(shown)) expect((await cotal('third', words)).stdout).toMatch(text);
});
