/** `cotal provider` and its bridge as processes. Longer than 300 lines: one set-up of server, mesh and link serves all of it. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { linkFacts } from '../../../src/launcher/doctor/link-fact.ts';
import { addHostedWorkspace } from '../../../src/provider/server/serve.ts';
import { Linked } from '../../provider/support/linked.ts';
import { type Cotal, cotalOf, type Running } from '../../support/cli.ts';
import { type InProcess, startInProcess } from '../../support/delivery/daemon.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until as untilIn } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

/** A command is a process, and one takes seconds on a busy machine. */
const until: typeof untilIn = (condition, diagnostics) => untilIn(condition, diagnostics, 90_000);

let mesh: Mesh;
let cotal: Cotal;
let daemon: InProcess | undefined;
/** Runs the server of those tests that neither end one nor give it settings. */
let lasting: Cotal;
let shared: Served;
beforeAll(async () => {
  mesh = await startMesh();
  [cotal, lasting] = [cotalOf(mesh), cotalOf(mesh)];
  shared = await serve(lasting, join(mesh.root, 'shared.db'));
});
afterEach(async () => {
  await cotal?.dispose();
  await daemon?.stop();
  daemon = undefined;
});
afterAll(async () => {
  await cotal?.dispose();
  await lasting?.dispose();
  await mesh?.dispose();
});

const NODE = 'node one';
const db = () => join(mesh.root, 'hosted.db');
const json = (line: string) => JSON.parse(line) as Record<string, unknown>;

/** The first answer of a command that stays. */
const answered = async (running: Running): Promise<Record<string, unknown>> => {
  await until(
    () => running.lines.length > 0 || running.child.exitCode !== null,
    () => running.lines,
  );
  return json(running.lines[0] ?? '{}');
};

interface Served {
  readonly url: string;
  readonly file: string;
  readonly server: Running;
}

async function serve(serving = cotal, file = db()): Promise<Served> {
  const server = serving.start('hosted', 'serve', '--db', file, '--port', '0', '--json');
  return { url: String((await answered(server)).url), file, server };
}

interface Plane extends Served {
  readonly key: string;
  post(text: string): Promise<void>;
  agent(name: string): Record<string, unknown> | undefined;
}

/** A new workspace on this server. */
async function openPlane({ url, file, server } = shared): Promise<Plane> {
  const { key } = await addHostedWorkspace({ db: file, name: 'acme' });
  return {
    url,
    file,
    key,
    server,
    async post(text) {
      const response = await fetch(`${url}/v1/channels/general/messages`, {
        method: 'POST',
        headers: { authorization: `Bearer ${key}` },
        body: JSON.stringify({ text, from: 'Somebody else' }),
      });
      expect(response.status).toBe(201);
    },
    agent(name) {
      const database = new DatabaseSync(file, { readOnly: true, timeout: 30_000 });
      try {
        return database
          .prepare(
            'SELECT * FROM agents WHERE name = ? AND workspace_id = (SELECT id FROM workspaces WHERE key_hash = ?)',
          )
          .get(name, createHash('sha256').update(key).digest('hex'));
      } finally {
        database.close();
      }
    },
  };
}

const ready = (running: Running) =>
  until(
    () => running.lines.some((line) => (json(line).health as { state?: string } | undefined)?.state === 'Ready'),
    () => running.lines,
  );

describe('cotal provider', () => {
  it('cotal provider forwards a post from the hosted server to a member, and acknowledges it only after the member confirms', async () => {
    // No survey finds the entry: the link has to tell the daemon.
    daemon = await startInProcess(mesh, { COTAL_DELIVERY_SURVEY_MS: '3600000' });
    await cotal.run('agent', 'add', 'ann', '--read', 'hosted.>');
    const plane = await openPlane(await serve());
    const link = ['provider', '--url', plane.url.replace('http', 'ws'), '--node-id', NODE, '--map', 'Ann=local.ann'];
    const withKey = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: plane.key } });
    const health = join(mesh.root, 'health.json');
    const first = withKey.start(...link, '--poll', '100', '--health-file', health, '--json');
    await ready(first);
    await until(() => plane.agent('Ann'), 'the hosted agent is registered');
    await plane.post('over the bridge');
    const entries = (count: number) =>
      until(
        async () =>
          (await cotal.run('pending', 'ann', '--json')).json().some((owed) => Number(owed.pending) === count) ||
          undefined,
        () => first.lines,
      );
    await entries(1);
    expect(plane.agent('Ann')).toMatchObject({ delivery_ack_seq: 0, provider_name: 'broker' });

    const later = () => linkFacts({ root: mesh.root, space: mesh.space }, Date.now() + 360_000);
    await until(() => later()[0]?.words === `${NODE}: Ann has acknowledged nothing for 6 min`, later);

    // It dies without a word, and the next one finds the entry that lies there.
    first.child.kill('SIGKILL');
    await first.ended;
    expect((await cotal.run('doctor')).stdout).toMatch(/^✗ hosted\.links +node one: its link has ended/m);
    const second = withKey.start(...link, '--poll', '100', '--health-file', health, '--json');
    await ready(second);
    await until(
      () =>
        (JSON.parse(readFileSync(health, 'utf8')) as { cursors: { received: number }[] }).cursors[0]?.received === 1,
      () => readFileSync(health, 'utf8'),
    );
    await entries(1);
    const inbox = await cotal.run('inbox', '--confirm', '--as', 'ann', '--limit', '1', '--wait', '30000', '--json');
    expect(inbox.last()).toMatchObject({
      channel: expect.stringMatching(/^hosted\.node_one_[a-z0-9]+\.general$/),
      durable: true,
      from: { name: 'Somebody else' },
      parts: [{ kind: 'text', text: 'over the bridge' }],
    });
    await until(
      () => plane.agent('Ann')?.delivery_ack_seq === 1,
      () => ({ agent: plane.agent('Ann'), health: readFileSync(health, 'utf8') }),
    );
    await until(() => later()[0]?.ok, later);
    plane.server.child.kill('SIGKILL');
    await until(() => later()[0]?.words.startsWith(`${NODE}: not connected (`), later);
    second.child.kill('SIGTERM');
    expect((await second.ended).code).toBe(0);
    expect(later()).toEqual([]);
    await withKey.dispose();
  });

  it('cotal provider delivers unconfirmed posts again to a member that was retired and added again under the same name', async () => {
    daemon = await startInProcess(mesh, { COTAL_DELIVERY_SURVEY_MS: '300' });
    await cotal.run('agent', 'add', 'dan', '--read', 'hosted.>');
    const plane = await openPlane();
    const withKey = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: plane.key } });
    const to = ['--url', plane.url.replace('http', 'ws'), '--node-id', 'n4', '--map', 'Dan=local.dan'];
    const link = withKey.start('provider', ...to, '--node-name', 'laptop', '--poll', '100', '--json');
    await until(() => plane.agent('Dan'), 'the hosted agent is registered');
    using database = new DatabaseSync(plane.file, { readOnly: true, timeout: 30_000 });
    expect(database.prepare("SELECT name FROM nodes WHERE id = 'n4'").get()).toEqual({ name: 'laptop' });
    const owed = (count: number) =>
      until(
        async () =>
          (await cotal.run('pending', 'dan', '--json')).json().some((each) => Number(each.pending) === count) ||
          undefined,
        () => [plane.agent('Dan'), ...link.lines],
      );
    await plane.post('before');
    await owed(1);
    expect((await cotal.run('agent', 'retire', 'dan')).code).toBe(0);
    expect((await cotal.run('agent', 'add', 'dan', '--read', 'hosted.>')).code).toBe(0);
    await plane.post('after');
    await owed(2);
    expect(plane.agent('Dan')).toMatchObject({ delivery_ack_seq: 0 });
    const inbox = await cotal.run('inbox', '--confirm', '--as', 'dan', '--limit', '2', '--wait', '60000', '--json');
    const texts = inbox.json<{ parts: { text: string }[] }>().map(({ parts }) => parts[0]?.text);
    expect(new Set(texts)).toEqual(new Set(['before', 'after']));
    await until(
      () => plane.agent('Dan')?.delivery_ack_seq === 2,
      () => [plane.agent('Dan'), ...link.lines],
    );
    link.child.kill('SIGTERM');
    const ended = await link.ended;
    expect(ended.code).toBe(0);
    expect(ended.stderr).toMatch(/^✓ provider: messages for Dan now go to local\.dan\.[a-z0-9]+$/m);
  });

  it('cotal provider acknowledges no post that the member may not read, and delivers it once the member may', async () => {
    daemon = await startInProcess(mesh, { COTAL_DELIVERY_SURVEY_MS: '300' });
    await cotal.run('agent', 'add', 'fay', '--read', 'hosted.>');
    const plane = await openPlane();
    const withKey = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: plane.key } });
    const to = ['--url', plane.url.replace('http', 'ws'), '--node-id', 'n5', '--map', 'Fay=local.fay'];
    const link = withKey.start('provider', ...to, '--poll', '100', '--json');
    let said = '';
    link.child.stderr?.on('data', (chunk: Buffer) => {
      said += chunk.toString();
    });
    await until(() => plane.agent('Fay'), 'the hosted agent is registered');
    await plane.post('before');
    await until(
      async () => (await cotal.run('pending', 'fay', '--json')).json().some((each) => Number(each.pending) === 1),
      () => [plane.agent('Fay'), ...link.lines],
    );
    expect((await cotal.run('agent', 'grant', 'fay', '--read', 'team.>')).code).toBe(0);
    await until(
      () => said.includes('! provider: cannot deliver messages for Fay yet: local.fay may not read hosted.n5.general'),
      () => [said, plane.agent('Fay')],
    );
    await plane.post('meanwhile');
    expect((await cotal.run('agent', 'grant', 'fay', '--read', 'hosted.>')).code).toBe(0);
    const inbox = await cotal.run('inbox', '--confirm', '--as', 'fay', '--limit', '2', '--wait', '60000', '--json');
    const texts = inbox.json<{ parts: { text: string }[] }>().map(({ parts }) => parts[0]?.text);
    expect(new Set(texts), inbox.stderr).toEqual(new Set(['before', 'meanwhile']));
    await until(
      () => plane.agent('Fay')?.delivery_ack_seq === 2,
      () => [plane.agent('Fay'), said],
    );
    await withKey.dispose();
  });

  it('cotal provider --agent prints and acknowledges the posts of an agent that is mapped to no member', async () => {
    const plane = await openPlane();
    const withKey = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: plane.key } });
    const link = withKey.start(
      'provider',
      '--url',
      plane.url,
      '--node-id',
      'n2',
      '--agent',
      'Bob',
      '--confirm',
      '--inspect',
      '--json',
    );
    await until(() => plane.agent('Bob'), 'the hosted agent is registered');
    const page = await cotal.run('inspect', 'provider', '--no-open', '--json');
    expect(page.last(), page.stderr).toMatchObject({ process: 'provider', pid: link.child.pid });
    await plane.post('to be printed');
    const printed = await until(
      () => link.lines.map(json).find((line) => line.agent === 'Bob'),
      () => link.lines,
    );
    expect(printed).toMatchObject({
      seq: 1,
      repeat: false,
      payload: { type: 'message', data: { text: 'to be printed' } },
    });
    await until(
      () => plane.agent('Bob')?.delivery_ack_seq === 1,
      () => plane.agent('Bob'),
    );
    link.child.kill('SIGTERM');
    const ended = await link.ended;
    expect(ended.code).toBe(0);
    const tokens = readFileSync(join(String(withKey.env.COTAL_HOME), 'hosted-tokens.json'), 'utf8');
    const token = /nt_live_[0-9a-f]+/.exec(tokens)?.[0] ?? 'none';
    expect(ended.stdout + ended.stderr).not.toContain(token);
    expect(ended.stdout + ended.stderr).not.toContain(plane.key);
  });

  it('cotal provider --agent needs --confirm unless stdout is a terminal', async () => {
    const plane = await openPlane();
    const ws = new Workstation({ COTAL_WORKSPACE_KEY: plane.key });
    onTestFinished(async () => void (await ws.dispose()));
    const line = `cotal provider --url ${plane.url} --node-id watched --agent Bea --json`;
    for (const output of ['', '>saved']) {
      const ran = await ws.shell(`timeout 20 ${line} ${output}`);
      expect([ran.code, ran.stdout + ran.stderr]).toEqual([64, expect.stringMatching(/--confirm.*--map/)]);
    }
    expect(plane.agent('Bea')).toBeUndefined();
    const watched = ws.terminal(line);
    await until(() => plane.agent('Bea'), watched.stdout);
    await plane.post('for a person');
    await until(() => plane.agent('Bea')?.delivery_ack_seq === 1, watched.stdout);
  });

  it('cotal provider keeps running when its health file cannot be written, and warns once', async () => {
    const plane = await openPlane();
    const withKey = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: plane.key } });
    const file = join(mesh.root, 'no-folder');
    writeFileSync(file, '');
    const to = [
      '--url',
      plane.url,
      '--node-id',
      'n3',
      '--agent',
      'Cyd',
      '--confirm',
      '--health-file',
      join(file, 'health.json'),
    ];
    const link = withKey.start('provider', ...to, '--json');
    await until(() => plane.agent('Cyd'), 'the hosted agent is registered');
    await plane.post('to be printed all the same');
    await until(
      () => plane.agent('Cyd')?.delivery_ack_seq === 1,
      () => [plane.agent('Cyd'), ...link.lines],
    );
    link.child.kill('SIGTERM');
    const { code, stderr } = await link.ended;
    expect([code, stderr.match(/^! provider: cannot write the health file: /gm)?.length]).toEqual([0, 1]);
  });

  it.each([
    ['an invalid address', ['--url', 'ftp://x', '--node-id', 'n', '--agent', 'A'], 'link.address'],
    ['a token in the address', ['--url', 'ws://x/?token=secret', '--node-id', 'n', '--agent', 'A'], 'link.address'],
    ['an invalid --map', ['--url', 'ws://x', '--node-id', 'n', '--map', 'Ann'], 'link.map'],
    ['an invalid principal', ['--url', 'ws://x', '--node-id', 'n', '--map', 'Ann=ann'], 'name.principal'],
    ['a call without --agent or --map', ['--url', 'ws://x', '--node-id', 'n'], 'link.no-agents'],
    [
      'the reserved provider name "default"',
      ['--url', 'ws://x', '--node-id', 'n', '--agent', 'A', '--provider', 'default'],
      'link.name',
    ],
    ['a call without a token', ['--url', 'ws://x', '--node-id', 'n', '--agent', 'A'], 'link.no-token'],
  ])('cotal provider exits 64 with a specific error code for %s', async (_, args, code) => {
    const ran = await cotal.run('provider', ...args, '--json');
    expect([ran.code, (ran.last().error as { code: string }).code]).toEqual([64, code]);
    expect(ran.stderr).not.toContain('secret');
  });

  it('cotal provider refuses a --map to an agent that does not exist', async () => {
    const args = ['--url', 'ws://127.0.0.1:9', '--node-id', 'n', '--map', 'Ann=local.nobody', '--token-file', 'x'];
    const ran = await cotal.run('provider', ...args, '--json');
    expect([ran.code, (ran.last().error as { code: string }).code]).toEqual([1, 'link.no-agent']);
  });

  it('cotal provider refuses a --map to an agent that may read no channel of the hosted node', async () => {
    await cotal.run('agent', 'add', 'eve', '--read', 'team.>,hosted.other.>');
    const args = ['--url', 'ws://127.0.0.1:9', '--node-id', 'n', '--map', 'Eve=local.eve', '--token-file', 'x'];
    const ran = await cotal.run('provider', ...args, '--json');
    expect([ran.code, (ran.last().error as { code: string }).code]).toEqual([1, 'link.no-grant']);
    expect(ran.stderr).toContain('hosted.n.*');
  });

  it('cotal provider retries a broker host name that does not resolve, logs it, and exits 1 when the time is up', async () => {
    const env = { COTAL_DELIVERY_NAME_RETRY_MS: '10', COTAL_DELIVERY_NAME_WAIT_MS: '1' };
    const nameless = cotalOf({ ...mesh, url: 'nats://broker.invalid:4222' }, { env });
    const args = ['--url', 'ws://127.0.0.1:9', '--node-id', 'n', '--map', 'Ann=local.ann', '--token-file', 'x'];
    const ran = await nameless.run('provider', ...args, '--json');
    cotalOf(mesh);
    expect([ran.code, (ran.last().error as { code: string }).code]).toEqual([1, 'start.nameless']);
    expect(ran.stderr).toMatch(
      /^! provider: the name of the broker, broker\.invalid, does not resolve \(E\w+\); next try in 0\.01 s$/m,
    );
  });

  it('cotal provider exits 1 when the node rejects its token, and does not print the token', async () => {
    const plane = await openPlane();
    const file = join(mesh.root, 'bad.token');
    writeFileSync(file, 'nt_live_wrong\n');
    const env = { COTAL_PROVIDER_BACKOFF_MS: '10', COTAL_PROVIDER_TOKEN_REREADS: '1' };
    const quick = cotalOf(mesh, { env });
    const args = ['--url', plane.url, '--node-id', 'n', '--agent', 'A', '--confirm', '--token-file', file];
    const ran = await quick.run('provider', ...args, '--json');
    expect(ran.code).toBe(1);
    expect(ran.stderr).toContain('✗ provider: refused on node n: unauthorized');
    expect(ran.stderr).toContain('with a valid token');
    expect(ran.stdout + ran.stderr).not.toContain('nt_live_wrong');
    rmSync(file);
  });

  it('cotal provider refuses a mistyped key and that of another workspace at a restart, and keeps its stored token', async () => {
    const plane = await openPlane();
    const other = (await cotal.run('hosted', 'workspace', 'add', 'other', '--db', plane.file, '--json')).last();
    const words = ['provider', '--url', plane.url, '--node-id', 'kept', '--agent', 'Kim', '--confirm', '--json'];
    const withKey = (key) => cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: key } });
    const right = withKey(plane.key);
    const first = right.start(...words);
    await until(() => plane.agent('Kim'), 'the hosted agent is registered');
    first.child.kill('SIGTERM');
    await first.ended;
    await plane.post('for acme');

    for (const [key, reason] of [
      [other.key, /workspace_mismatch.*"other".*"acme"/s],
      [`${plane.key}x`, /workspace_key_unknown.*COTAL_WORKSPACE_KEY/s],
    ]) {
      const ran = await withKey(key).run(...words);
      expect([ran.code, ran.stderr]).toEqual([1, expect.stringMatching(reason)]);
      expect(ran.stdout + ran.stderr).not.toMatch(/_live_|for acme/);
    }
    const again = right.start(...words);
    await until(
      () => again.lines.join().includes('for acme'),
      () => again.lines,
    );
    await right.dispose();
  });

  it('cotal provider exits 1 and says how to get a new token when its node is already registered but the token is lost', async () => {
    const { url, key } = await openPlane();
    const body = JSON.stringify({ node_id: 'lost', name: 'lost', kind: 'ws', role: 'broker', version: '1' });
    await fetch(`${url}/v1/nodes`, { method: 'POST', headers: { authorization: `Bearer ${key}` }, body });
    const keyed = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: key } });
    const ran = await keyed.run('provider', '--url', url, '--node-id', 'lost', '--agent', 'A', '--confirm');
    expect(ran.code).toBe(1);
    expect(ran.stderr).toContain('POST /v1/nodes/lost/rotate-token');
    expect(ran.stderr).toContain('with a valid token');
  });

  it('cotal provider prints why the server makes no token, and asks for none', async () => {
    const plane = await openPlane();
    const words = (node, ...more) => [
      'provider',
      '--url',
      plane.url,
      '--node-id',
      node,
      '--agent',
      'Eva',
      '--confirm',
      ...more,
    ];
    const withKey = (key) => cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: key } });
    const keyed = withKey(plane.key);
    onTestFinished(() => keyed.dispose());
    const expectRefusal = ({ code, stderr }, reason) => {
      expect([code, stderr]).toEqual([1, expect.stringMatching(reason)]);
      expect(stderr).not.toMatch(/valid token|_live_/);
    };
    expectRefusal(await keyed.run(...words('eu/box')), /invalid_request \(name: must not contain \/\).*--node-name/s);
    expectRefusal(await withKey(`${plane.key}x`).run(...words('typo')), /unauthorized.*Correct COTAL_WORKSPACE_KEY/s);
    keyed.start(...words('eu/box', '--node-name', 'box'));
    await until(() => plane.agent('Eva'), 'the hosted agent is registered');
    expectRefusal(await keyed.run(...words('box')), /another node of this workspace has that name.*--node-name/s);
  });

  it('cotal provider prints a server’s reason as a short line of plain text, and also ends without a reason', async () => {
    let message: unknown;
    const server = createHttpServer((_, response) => {
      response.writeHead(402).end(JSON.stringify({ ok: false, error: { code: 'plan_limit', message } }));
    }).listen(0, '127.0.0.1');
    onTestFinished(() => server.close());
    await once(server, 'listening');
    const url = `http://127.0.0.1:${server.address().port}`;
    const keyed = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: 'rk_live_key' } });
    for (const [node, sent, shown] of [
      ['long', `\x1b[2Jtoo many\r\nnodes${'!'.repeat(5_000)}`, ` (${'too many nodes'.padEnd(300, '!')})`],
      ['none', undefined, ''],
      ['object', { text: 'no' }, ''],
    ]) {
      message = sent;
      const { code, stderr } = await keyed.run(
        'provider',
        '--url',
        url,
        '--node-id',
        node,
        '--agent',
        'A',
        '--confirm',
      );
      expect(code).toBe(1);
      expect(stderr).toContain(
        `\n  the peer makes no token for this node: plan_limit${shown}\n  No message was lost.\n`,
      );
    }
  });
});

describe('cotal hosted', () => {
  it('cotal hosted serve warns when a delivery stays unacknowledged and when it is skipped, even at log level silent', async (test) => {
    const env = { HOSTED_STUCK_MS: '1', HOSTED_RETRY_MS: '200', COTAL_LOG_LEVEL: 'silent' };
    const hasty = cotalOf(mesh, { env });
    test.onTestFinished(() => hasty.dispose());
    const { url, key, post, server } = await openPlane(await serve(hasty));
    let said = '';
    server.child.stderr?.on('data', (text) => {
      said += text;
    });
    const store = { read: () => undefined, write: async ({ token }: { token: string }) => token };
    const token = { kind: 'made', workspaceKey: key, store } as const;
    const link = new Linked({ url, node: 'stuck', token, agents: ['Ann'], confirms: false });
    test.onTestFinished(() => link.leave());
    await link.certified('Ann');
    await post('never confirmed');
    const says = (line: string) =>
      until(
        () => said.includes(line),
        () => said,
      );
    await says('! hosted: Ann on node stuck does not acknowledge delivery 1');
    const headers = { authorization: `Bearer ${key}` };
    await fetch(`${url}/v1/agents/Ann/skip`, { method: 'POST', headers, body: '{"seq": 1}' });
    await says('! hosted: skipped deliveries 1 to 1 of Ann');
  });

  it('cotal hosted serve names a taken port, a database that cannot be opened, and an invalid limit', async () => {
    const taken = createServer();
    await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve));
    const { port } = taken.address() as { port: number };
    const code = async (env: Record<string, string>, ...args: string[]) => {
      const ran = await cotalOf(mesh, { env }).run('hosted', 'serve', ...args, '--json');
      return [ran.code, (ran.last().error as { code: string }).code];
    };
    expect(await code({}, '--db', db(), '--port', String(port))).toEqual([1, 'hosted.listen']);
    expect(await code({}, '--db', join(mesh.root, 'no', 'such', 'folder'))).toEqual([1, 'storage.open']);
    expect(await code({ HOSTED_REAP_MS: 'soon' }, '--db', db())).toEqual([64, 'hosted.limit']);
    taken.close();
  });

  it('a second cotal hosted serve on a database is refused and changes nothing, until the first is killed', async () => {
    const [file, alias] = [join(mesh.root, 'once.db'), join(mesh.root, 'alias.db')];
    symlinkSync(file, alias);
    const plane = await openPlane(await serve(cotal, alias));
    const link = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: plane.key } });
    onTestFinished(() => link.dispose());
    await ready(
      link.start('provider', '--url', plane.url, '--node-id', 'once', '--agent', 'Zoe', '--confirm', '--json'),
    );
    const database = new DatabaseSync(file, { timeout: 30_000 });
    onTestFinished(() => database.close());
    // A server that got as far as the migrations would fail on this one.
    database.exec("INSERT INTO schema_migrations VALUES ('unknown')");
    const second = async (path: string, port: string) => {
      const running = cotal.start('hosted', 'serve', '--db', path, '--port', port, '--json');
      expect(await answered(running)).toMatchObject({ error: { code: 'hosted.served' } });
      expect((await running.ended).code).toBe(1);
    };
    await second(file, '0');
    database.exec("DELETE FROM schema_migrations WHERE name = 'unknown'");
    await second(alias, new URL(plane.url).port);
    await second('once.db', '0');
    expect(database.prepare('SELECT status FROM node_providers').all()).toEqual([{ status: 'online' }]);
    expect((await cotal.run('hosted', 'workspace', 'add', 'beside', '--db', file)).code).toBe(0);
    expect((await cotal.run('repair', 'default-provider', '--db', file, '--step', 'dry-run')).code).toBe(0);

    plane.server.child.kill('SIGKILL');
    await plane.server.ended;
    const { url, server } = await serve(cotal, file);
    expect((await fetch(`${url}/health`)).status).toBe(200);
    server.child.kill('SIGTERM');
    expect([(await server.ended).code, existsSync(`${file}-serve.lock`)]).toEqual([0, false]);
  });

  it('cotal hosted serve starts twice on :memory:, and where files cannot be locked', async () => {
    const tools = join(mesh.root, 'tools');
    mkdirSync(tools);
    writeFileSync(join(tools, 'flock'), '#!/bin/sh\necho "No locks available" >&2; exit 71\n', { mode: 0o755 });
    const lockless = cotalOf(mesh, { env: { PATH: `${tools}:${process.env.PATH}` } });
    onTestFinished(() => lockless.dispose());
    for (let n = 0; n < 2; n += 1)
      for (const { url } of await Promise.all([serve(cotal, ':memory:'), serve(lockless)]))
        expect((await fetch(`${url}/health`)).status).toBe(200);
  });

  it('cotal hosted serve --inspect shows each socket’s machine and each agent’s name, and a failed start opens no inspector', async () => {
    const running = cotal.start('hosted', 'serve', '--db', db(), '--port', '0', '--inspect', '--json');
    const url = String((await answered(running)).url);
    const { key } = (await cotal.run('hosted', 'workspace', 'add', 'seen', '--db', db(), '--json')).last<{
      key: string;
    }>();
    const { url: page } = (await cotal.run('inspect', 'hosted', '--no-open', '--json')).last<{ url: string }>();
    const frames: string[] = [];
    const viewer = new WebSocket(`${page.replace('http', 'ws')}socket`);
    viewer.addEventListener('message', ({ data }) => frames.push(String(data)));
    const link = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: key } });
    const names = ['Zoe', 'Zoë', '李明', "pat o'brien"];
    const node = [
      'provider',
      '--url',
      url.replace('http', 'ws'),
      '--node-id',
      'seen',
      ...[...names, `at_live_${'0a'.repeat(16)}`].flatMap((name) => ['--agent', name]),
      '--confirm',
      '--json',
    ];
    const linked = link.start(...node);
    const sees = (what: RegExp) =>
      until(
        () => frames.some((frame) => what.test(frame)),
        () => [...frames.slice(-5), ...linked.lines],
      );
    await sees(/"machine":"provider-socket"/);
    await sees(/"states":\["Bound\./);
    for (const name of names) await sees(new RegExp(`"id":"agent\\.${name}"`));
    await sees(/"id":"•••"/);
    await link.dispose();
    await sees(/"states":\["Closed"\]/);
    viewer.close();
    expect(frames.join('\n')).not.toMatch(/_live_/);
    const refused = ['hosted', 'serve', '--db', ':memory:', '--port', new URL(url).port, '--inspect'];
    expect((await cotal.run(...refused)).code).not.toBe(0);
    expect((await cotal.run('inspect', 'hosted', '--no-open', '--json')).last()).toMatchObject({ url: page });
  });

  it('cotal hosted serve survives a locked database while a peer leaves, and marks the peer offline afterwards', async () => {
    const served = cotalOf(mesh, { env: { HOSTED_RETRY_MS: '8000', COTAL_LOG_LEVEL: 'error' } });
    const server = served.start('hosted', 'serve', '--db', db(), '--port', '0', '--json');
    let said = '';
    server.child.stderr?.on('data', (chunk: Buffer) => {
      said += chunk.toString();
    });
    const url = String((await answered(server)).url);
    const made = await cotal.run('hosted', 'workspace', 'add', 'held', '--db', db(), '--json');
    const link = cotalOf(mesh, { env: { COTAL_WORKSPACE_KEY: made.last<{ key: string }>().key } });
    const linked = link.start('provider', '--url', url, '--node-id', 'held', '--agent', 'Zoe', '--confirm', '--json');
    await ready(linked);
    const holder = new DatabaseSync(db(), { timeout: 30_000 });
    const status = () => holder.prepare("SELECT status FROM node_providers WHERE node_id = 'held'").get()?.status;
    try {
      holder.exec('BEGIN IMMEDIATE');
      await link.dispose();
      await until(
        () => said.includes('database is locked') || server.child.exitCode !== null,
        () => said,
      );
      holder.exec('ROLLBACK');
      await until(
        () => status() === 'offline' || server.child.exitCode !== null,
        () => [said, status()],
      );
      expect([server.child.exitCode, status()]).toEqual([null, 'offline']);
    } finally {
      holder.close();
      await served.dispose();
    }
  });

  it('cotal hosted workspace add prints a new API key and stores its hash, and exits 64 without --db', async () => {
    const made = await cotal.run('hosted', 'workspace', 'add', 'beta', '--db', db(), '--json');
    const { key, id } = made.last<{ key: string; id: string }>();
    expect(key).toMatch(/^rk_live_/);
    const database = new DatabaseSync(db(), { timeout: 30_000 });
    expect(database.prepare('SELECT key_hash FROM workspaces WHERE id = ?').get(id)).toEqual({
      key_hash: createHash('sha256').update(key).digest('hex'),
    });
    database.close();
    expect((await cotal.run('hosted', 'workspace', 'add', 'gamma', '--json')).code).toBe(64);
  });
});
