/** What `cotal up` does when keys, settings or TLS files of a stopped mesh are missing or unusable. */
import { execFileSync } from 'node:child_process';
import { cpSync, globSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { selfSigned } from '../../support/certificate.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

const ws = new Workstation();
const at = (name) => join(ws.folder, name);
const UP = 'up --detach --port 0 --no-delivery';
const settings = () => JSON.parse(ws.read('broker/mesh.json'));
const files = () => globSync([ws.file('**/*'), at('nodes')]).map((path) => `${path} ${statSync(path).mtimeMs}`);

async function cotal(words, code = 0) {
  const ran = await ws.run(words.split(' '));
  expect(ran.code, `${words}: ${ran.stdout}${ran.stderr}`).toBe(code);
  return ran.stdout + ran.stderr;
}

beforeAll(async () => {
  selfSigned(ws.folder);
  await cotal('up --detach --port 0 --tls --durability relaxed');
  await cotal('backup saved');
  for (const name of ['alice', 'bob']) await cotal(`agent add ${name} --read team.> --post team.>`);
  await cotal('join team.a --as bob');
  await cotal('post team.a kept --as alice');
  await cotal('down');
});
afterAll(() => ws.dispose());

it.each([
  ['auth', 'keys'],
  ['auth/operator.json', 'keys'],
  ['auth/space.KEY.json', 'keys'],
  ['broker/mesh.json', 'settings'],
])('without %s, cotal up and cotal cluster init refuse, and write nothing', async (name, what) => {
  renameSync(ws.file(name), at('away'));
  const before = files();
  for (const words of [UP, 'cluster init --node 127.0.0.1:4301 --out nodes'])
    expect(await cotal(words, 1)).toContain(`its ${what} are missing: ${ws.file(name)}`);
  expect(files()).toEqual(before);
  renameSync(at('away'), ws.file(name));
});

it('with keys and settings lost, the advice of cotal up leads back to the mesh, its TLS and its posts', async () => {
  const { managers: _, ...before } = settings();
  for (const name of ['auth', 'broker/mesh.json']) rmSync(ws.file(name), { recursive: true });
  expect(await cotal(UP, 1)).toContain('"cotal restore FILE --root NEW --keep-credentials"');
  expect(await cotal('restore saved --root new --keep-credentials')).not.toMatch(/"cotal up(?! --detach)/);
  cpSync(at('new/.cotal/auth'), ws.file('auth'), { recursive: true });
  const refusal = await cotal(UP, 1);
  expect(refusal).toContain('give the next "cotal up --detach"');
  writeFileSync(ws.file('broker/mesh.json'), /\{.*\}/.exec(refusal)[0]);
  expect(settings()).toEqual(before);
  await cotal('up --detach --port 0');
  expect(await cotal('inbox --confirm --as bob --wait 60000 --limit 1')).toContain('kept');
  await cotal('down');
});

it('cotal up names DER, a byte order mark or a passphrase as the reason why it cannot use a TLS file', async () => {
  const openssl = (words) => execFileSync('openssl', words.split(' '), { cwd: ws.folder });
  openssl('x509 -in cert.pem -outform der -out cert.der');
  openssl('pkey -in key.pem -outform der -out key.der');
  openssl('pkey -in key.pem -aes256 -passout pass:secret -out key.enc');
  writeFileSync(at('cert.bom'), `\uFEFF${readFileSync(at('cert.pem'))}`);
  writeFileSync(at('cert.wide'), `\uFEFF${readFileSync(at('cert.pem'))}`, 'utf16le');
  for (const [option, file, cause] of [
    ['cert', 'cert.der', 'it is in DER'],
    ['ca', 'cert.der', 'it is in DER'],
    ['key', 'key.der', 'it is in DER'],
    ['cert', 'cert.bom', 'it begins with a byte order mark'],
    ['ca', 'cert.wide', 'it begins with a byte order mark'],
    ['key', 'key.enc', 'the key is encrypted'],
  ]) {
    const named = { cert: 'cert.pem', key: 'key.pem', ca: 'cert.pem', [option]: file };
    const said = await cotal(`${UP} --tls-cert ${named.cert} --tls-key ${named.key} --tls-ca ${named.ca}`, 1);
    expect(said).toContain(`${file} for TLS: ${cause}`);
  }
});

it('an error of a foreground "up" advises no --detach, which the command of a container may not have', async () => {
  const said = await cotal('up --port 0 --tls-cert cert.pem --tls-key key.pem --root untrusted', 1);
  expect(said).toMatch(/cannot verify the broker.*single broker with "cotal up --root untrusted"/s);
  expect(said).not.toContain('--detach');
});

it('off makes cotal up forget --tls-ca and --tls-cert, and TLS stays on', async () => {
  writeFileSync(at('ca.pem'), `\uFEFF${readFileSync(at('cert.pem'))}`);
  await cotal(`${UP} --tls-cert cert.pem --tls-key key.pem --tls-ca ca.pem`);
  await cotal('down');
  rmSync(at('ca.pem'));
  const env = { NODE_EXTRA_CA_CERTS: at('cert.pem') };
  expect(await ws.run(`${UP} --tls-ca off`.split(' '), { env })).toMatchObject({ code: 0 });
  await cotal('down');
  rmSync(at('cert.pem'));
  expect(await cotal(UP, 1)).toMatch(/cert\.pem for TLS.*--tls-cert off/s);
  await cotal(`${UP} --tls-cert off`);
  expect(await cotal('agent list')).toContain('alice');
  expect([settings().tls, settings().certificate]).toEqual([true, undefined]);
  await cotal('down');
});

it('a first cotal up that was killed before it saved its settings can be repeated', async () => {
  await cotal(`${UP} --root young`);
  await cotal('down --root young');
  for (const name of ['broker/mesh.json', 'space.6d61696e']) rmSync(at(`young/.cotal/${name}`), { recursive: true });
  await cotal(`${UP} --root young`);
});
