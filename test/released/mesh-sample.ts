/** Opens the sample of a workspace. Agents use the library, which is faster than a command for each look. */
import { cpSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { type Agent, connectAgent, textOf } from '../../src/client/client.ts';
import { credsText, readCreds, signJwt } from '../../src/services/credential.ts';
import { meshKeys, planeOf } from '../../src/services/local/keys/auth-store.ts';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';
import { unpack } from './samples.ts';

const YEAR_S = 365 * 86_400;

export class MeshSample {
  readonly ws: Workstation;
  /** What the release showed before it was stopped. */
  readonly expected;
  url = '';

  constructor(release: string, { manager = false, kind = 'mesh' } = {}) {
    this.ws = new Workstation({}, { manager });
    onTestFinished(async () => void (await this.ws.dispose()));
    unpack(`${kind}-${release}.tgz`, this.ws.folder);
    if (existsSync(this.file('expected.json')))
      this.expected = JSON.parse(readFileSync(this.file('expected.json'), 'utf8'));
  }

  file = (name: string) => join(this.ws.folder, name);

  withWorkspace(): this {
    renameSync(this.file('mesh/.cotal'), join(this.ws.root, '.cotal'));
    return this;
  }

  /** Dates back the workspace's credentials that expire, so that a test sees today what it will see later. */
  async expireCredentials(): Promise<void> {
    const { operator, space } = await meshKeys({ root: this.ws.root, space: 'main', create: false });
    const signers = { observer: operator.system, evictor: operator.system, delivery: planeOf(space).signing };
    for (const [name, signer] of Object.entries(signers)) {
      const path = this.ws.file(`space.KEY/${name}.creds`);
      // A backup has the daemon's credential, and a stopped workspace does not.
      if (!existsSync(path)) continue;
      const { jwt, pair } = readCreds(readFileSync(path, 'utf8'), path);
      const claims = JSON.parse(Buffer.from(jwt.split('.')[1], 'base64url').toString());
      expect(claims.iss).toBe(signer.publicKey);
      const expired = { ...claims, iat: claims.iat - YEAR_S, exp: claims.exp - YEAR_S };
      writeFileSync(path, credsText({ jwt: signJwt(expired, signer), pair }));
    }
  }

  async cotal(line: string, code = 0) {
    const ran = await this.ws.run(line.split(' '));
    expect(ran.code, ran.stdout + ran.stderr).toBe(code);
    return ran;
  }

  /** Returns stderr. */
  async up(flags = '--port 0'): Promise<string> {
    const ran = await this.cotal(`up --detach --json ${flags}`.trim());
    this.url = ran.json<{ broker: { url: string } }>().broker.url;
    expect(ran.stderr).not.toMatch(/damaged|cannot check/);
    return ran.stderr;
  }

  /** @param name Of an agent of the workspace, or of an exported file. */
  async as<T>(name: string, work: (agent: Agent) => Promise<T>): Promise<T> {
    const path = name.includes('.') ? this.file(name) : this.ws.file(`space.KEY/agents/local.${name}.creds`);
    const creds = readFileSync(path, 'utf8').replace(/nats:\/\/\S+/, this.url);
    const agent = await connectAgent({ url: this.url, creds, timeoutMs: 30_000 });
    return work(agent).finally(() => agent.close());
  }

  post = (text: string) => this.as('alice', (agent) => agent.post({ channel: 'team.plan', text }));

  /** Confirms all that is pending, and returns the texts. */
  inbox = (name: string) =>
    this.as(name, async (agent) => {
      const texts: string[] = [];
      const { pending } = await agent.pendingCount();
      for await (const post of agent.read({ limit: Math.max(1, pending), idleMs: 60_000 })) {
        texts.push(textOf(post.message));
        await post.confirm();
      }
      return texts;
    });

  async expectPending(bob = 'bob', later: string[] = []): Promise<void> {
    expect(await this.inbox(bob)).toEqual([...this.expected.surfaces.bob, ...later]);
    expect(await this.inbox('carol')).toEqual([...this.expected.surfaces.carol, ...later]);
  }

  /** What every sample has besides its pending posts. */
  async expectRecords(): Promise<void> {
    const { expected } = this;
    const { items } = await this.as('bob', (agent) => agent.history('team.plan'));
    expect(items.map(({ msg }) => textOf(msg))).toEqual(expected['history of team.plan']);
    const members = await this.cotal('members team.plan --json');
    const agents = await this.cotal('agent list');
    const timers = await this.cotal('timer list');
    expect(members.json().durable).toEqual(expected['members of team.plan']);
    expect(agents.stdout).toMatch(/gone.*retired/);
    expect(timers.stdout).toContain(expected.timer);
  }

  /** Starts the sample's hosted server and its link. Ann gets these messages once, and then a new one. */
  async expectLink(pending: string[], whileLinked?: () => Promise<void>): Promise<void> {
    const { ws, file } = this;
    // The link's files are only valid for this address.
    const { port, key } = this.expected.hosted;
    const url = `http://127.0.0.1:${port}`;
    cpSync(file('hosted-tokens.json'), join(ws.home, 'hosted-tokens.json'));
    const server = ws.start(['hosted', 'serve', '--db', file('hosted.db'), '--port', port, '--json']);
    const running = [server];
    try {
      await until(() => server.stdout().includes(url), server.stderr, 60_000);
      const env = { COTAL_WORKSPACE_KEY: key };
      const link = ws.start(['provider', '--url', url, '--node-id', 'n1', '--map', 'Ann=local.ann'], { env });
      running.unshift(link);
      const body = JSON.stringify({ to: 'Ann', text: 'new' });
      const sent = await fetch(`${url}/v1/dm`, { method: 'POST', headers: { authorization: `Bearer ${key}` }, body });
      expect(sent.status).toBe(201);
      await this.as('ann', (ann) =>
        until(async () => (await ann.pendingCount()).pending > pending.length, link.stderr, 60_000),
      );
      expect(await this.inbox('ann')).toEqual([...pending, 'new']);
      await whileLinked?.();
      const tokensIn = (folder) => JSON.parse(readFileSync(join(folder, 'hosted-tokens.json'), 'utf8')).tokens;
      expect(tokensIn(ws.home)).toEqual(tokensIn(ws.folder));
    } finally {
      for (const each of running) {
        each.kill('SIGTERM');
        await each.ended;
      }
    }
  }

  async expectDelivering(): Promise<void> {
    await this.post('plan 4');
    expect(await this.inbox('bob')).toEqual(['plan 4']);
  }
}
