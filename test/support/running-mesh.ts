/** A mesh from `cotal up` for all tests of a file. Agents are added with the library, which is faster than the command. */
import { execFile } from 'node:child_process';
import { readFileSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { type Agent, type AgentOptions, connectAgent } from '../../src/client/client.ts';
import { addAgent, type IssuedAgent, openWorkstation, type Workstation as Station } from '../../src/manager/embed.ts';
import { joinDurably, untilHandedOff } from './agents.ts';
import { COTAL } from './cli.ts';
import { Workstation } from './workstation.ts';

export class RunningMesh {
  readonly ws: Workstation;
  url = '';
  station!: Station;
  #backups = 0;

  constructor(upOptions: readonly string[] = [], env: Record<string, string> = {}, { manager = false } = {}) {
    this.ws = new Workstation(env, { manager });
    beforeAll(async () => {
      const up = await this.ws.run(['up', '--detach', '--port', 0, '--durability', 'relaxed', '--json', ...upOptions]);
      this.url = up.json<{ broker: { url: string } }>().broker.url;
      this.station = await openWorkstation({ root: this.ws.root, space: 'main', url: this.url });
    });
    afterAll(async () => {
      await this.station?.close();
      await this.ws.dispose();
    });
  }

  add(name: string, patterns: readonly string[] = ['team.>']): Promise<IssuedAgent> {
    return addAgent(this.station, { name, read: patterns, post: patterns });
  }

  /** It is closed after the test. */
  async connect({ credsPath }: IssuedAgent, more: Partial<AgentOptions> = {}): Promise<Agent> {
    const agent = await connectAgent({
      url: this.url,
      creds: () => readFileSync(credsPath),
      timeoutMs: 30_000,
      ...more,
    });
    onTestFinished(() => agent.close());
    return agent;
  }

  /** A new agent that is a member of these channels. */
  async member(name: string, ...channels: string[]): Promise<Agent> {
    const agent = await this.connect(await this.add(name));
    for (const channel of channels) await joinDurably(agent, channel);
    return agent;
  }

  /** Makes the agent `name` the only member of `team.NAME`, with these posts pending. */
  async pending(name: string, posts: object[]) {
    const channel = `team.${name}`;
    const [reader, writer] = [await this.member(name, channel), await this.member(`${name}_writer`)];
    for (const post of posts) await writer.post({ channel, ...post });
    await untilHandedOff(reader, posts.length);
    return { channel, reader, writer };
  }

  /** After `restore`, the mesh is at its old address, or with `isMoved` at another. Open clients stay valid. */
  async backUp() {
    const { ws } = this;
    const file = join(ws.folder, `backup${++this.#backups}`);
    const { code, stderr } = await ws.run(['backup', file]);
    expect(code, stderr).toBe(0);
    const restore = async ({ isMoved = false, beforeUp = async () => {} } = {}) => {
      await this.station.close();
      await ws.run(['down']);
      renameSync(join(ws.root, '.cotal'), `${file}.lost`);
      const restored = await ws.run(['restore', file, '--keep-credentials', '--root', ws.root]);
      await beforeUp();
      const port = isMoved ? 0 : new URL(this.url).port;
      const up = await ws.run(['up', '--detach', '--port', port, '--durability', 'relaxed', '--json']);
      this.url = up.json().broker.url;
      this.station = await openWorkstation({ root: ws.root, space: 'main', url: this.url });
      return restored;
    };
    return { stderr, restore };
  }

  /** Runs a line of shell in the workspace; `output` has stdout and stderr. */
  shell(line: string): Promise<{ code: unknown; output: string }> {
    const { PATH, NODE_OPTIONS } = process.env;
    const env = { PATH: `${dirname(COTAL)}:${PATH}`, NODE_OPTIONS, COTAL_HOME: this.ws.home };
    return new Promise((resolve) => {
      execFile('sh', ['-c', `exec 2>&1 </dev/null; ${line}`], { cwd: this.ws.root, env }, (error, output) =>
        resolve({ code: error === null ? 0 : error.code, output }),
      );
    });
  }
}
