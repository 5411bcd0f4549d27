/** A key or a token that is given in the wrong place, as happens with the variables of a CI job, is not printed. */
import { generateKeyPairSync } from 'node:crypto';
import { inspect } from 'node:util';
import { beforeAll, expect, it } from 'vitest';
import { Plane3Error } from '../../../src/client/client.ts';
import { shownName, shownText } from '../../../src/domain/inspector/show.ts';
import { readCreds } from '../../../src/manager/embed.ts';
import { newToken } from '../../../src/provider/engine/keys.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
let creds: string;
/** Each text, with a part of it that must not be shown. */
let secrets: [text: string, part: string][];

beforeAll(async () => {
  ({ creds } = await mesh.add('bob'));
  const { jwt, pair } = readCreds(creds, '');
  const pem = generateKeyPairSync('ed25519').privateKey.export({ format: 'pem', type: 'pkcs8' });
  const base64 = Buffer.from(creds).toString('base64');
  const whole = [pair.seed, jwt, newToken('nt_live'), newToken('at_live'), newToken('rk_live')];
  secrets = [
    ...[creds, creds.replaceAll('\n', '\\n'), creds.slice(0, -35)].map((text) => [text, pair.seed.slice(4, 20)]),
    [pem, pem.split('\n')[1].slice(-16)],
    [base64.replace(/.{76}/g, '$&\n'), base64.slice(80, 100)],
    ...whole.map((text) => [text, text.slice(-16)]),
  ];
});

it('--as and COTAL_AS refuse the text of a credential, and quote nothing', async () => {
  for (const ran of [
    await ws.run(['work', '--as', creds, 'true']),
    await ws.run(['history', `--as=${creds}`]),
    await ws.run(['inbox'], { env: { COTAL_AS: creds } }),
  ]) {
    expect(ran.code).toBe(64);
    expect(ran.stderr).toMatch(/^✗ (--as|COTAL_AS) takes the name of an agent or the path of its file, not a secret\n/);
    expect(ran.stderr).not.toMatch(/BEGIN|restore/);
  }
});

it.each([
  'SECRET',
  'status --root=SECRET',
  'inbox --as bob --limit=SECRET',
  'post team.a --as bob --file=SECRET',
  'history --thread=SECRET',
  'agent add ann --read=SECRET!',
  'restore --root=new -- SECRET',
])('the error of cotal %s has no key or token', async (line) => {
  const [first, ...others] = line.split(' ');
  for (const [text, part] of secrets) {
    const words = [first, '--json', ...others].map((word) => word.replace('SECRET', () => text));
    const { code, stdout, stderr } = await ws.run(words, { cwd: ws.root });
    expect(code).not.toBe(0);
    expect(stdout + stderr).not.toContain(part);
  }
});

it('an error of the libraries hides them too, and keeps names that only resemble them', () => {
  for (const [path, part] of secrets) {
    const error = new Plane3Error('credential.unreadable', { path, reason: 'it is missing' });
    expect(error.message).toBe('cannot read the credential ***: it is missing');
    expect(inspect(error)).not.toContain(part);
  }
  const path = `/keyJournals.d/chat_live_feed/at_live_event/${readCreds(creds, '').publicKey}.creds`;
  expect(new Plane3Error('credential.unreadable', { path, reason: '' }).facts.path).toBe(path);
});

it.each(['surveyJobRunner', btoa('{"job":17,"try":"first"}'), 'chat_live_202701061200.txt', 'at_live_event'])(
  'errors and the inspector show the ordinary name %s',
  (name) => {
    expect(new Plane3Error('agent.no-credential', { name, path: '' }).help).toContain(`cotal agent add ${name}"`);
    expect([shownName(name), shownText(`no ${name} here`)]).toEqual([name, `no ${name} here`]);
  },
);

it('errors and the inspector hide a token that is cut short, and a whole one inside a word', () => {
  const token = newToken('at_live');
  for (const name of [token.slice(0, 24), `my${token}`, `my_${token}`]) {
    const { message } = new Plane3Error('agent.no-credential', { name, path: '' });
    expect(message + shownName(name) + shownText(name)).not.toContain(token.slice(8, 20));
  }
});

it.each([
  'post team.a hello --as bob --mention',
  'ask team.a hello --as bob --mention',
  'provider --node-id n --url ws://127.0.0.1:1 --map',
  'provider --node-id n --url ws://127.0.0.1:1 --agent',
])('cotal %s refuses a list with a URL, and neither prints nor stores any of it', async (line) => {
  const { code, stdout, stderr } = await ws.run([...line.split(' '), 'nats://ann:s3cret,s3cret=a,c@host', '--json']);
  expect([code, stderr]).toEqual([64, expect.stringContaining('takes names, not a URL')]);
  expect(stdout + stderr).not.toMatch(/s3cret|ann:/);
  expect((await ws.run(['history'])).stdout).toBe('no posts found\n');
});
