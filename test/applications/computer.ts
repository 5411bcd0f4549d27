/** A user's computer that has only loopback: the applications, a mesh, and the scripted model. */
import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { COTAL } from '../support/cli.ts';
import { Workstation } from '../support/workstation.ts';
import { applications } from './applications.ts';
import { startIsland } from './island.ts';
import { serveModel } from './model.ts';

const SCALED_LEASE = {
  COTAL_DELIVERY_LEASE_TTL_MS: '9000',
  COTAL_DELIVERY_LEASE_RENEW_MS: '1000',
  COTAL_DELIVERY_LEASE_FENCE_MS: '8000',
};

/** No core is free for V8's four threads. The broker's default for its garbage saves memory, but costs processor time. */
const CHEAP_RUNTIMES = { NODE_OPTIONS: '--v8-pool-size=1', GOGC: '300' };

export class Computer {
  readonly ws = new Workstation();
  readonly home = join(this.ws.folder, 'user');
  readonly #installed = join(this.ws.folder, 'installed');
  #island: Awaited<ReturnType<typeof startIsland>>;
  model: ReturnType<typeof serveModel>;

  /** @param lines Of shell, which are run once the mesh is up. */
  async start(lines: string): Promise<void> {
    for (const folder of [this.#installed, this.home]) mkdirSync(folder);
    const packages = applications.map((application) => application.package);
    const flags = ['--prefix', this.#installed, '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];
    const installing = promisify(execFile)('npm', ['install', ...flags, ...packages]);
    this.#island = await startIsland();
    this.model = serveModel(this.#island.listener);
    await Promise.all([installing, this.succeed(`cotal up --detach --no-manager --durability relaxed\n${lines}`)]);
  }

  /** Runs lines of shell in the namespace, as a user with a fresh home. */
  readonly shell = (lines: string, more = {}): Promise<{ code: unknown; stdout: string; stderr: string }> => {
    const folders = [...applications.flatMap(({ folder }) => folder ?? []), '.bin'];
    const programs = folders.map((folder) => join(this.#installed, 'node_modules', folder));
    const PATH = [dirname(COTAL), ...programs, dirname(process.execPath), process.env.PATH].join(':');
    const { COTAL_NATS_SERVER, NODE_COMPILE_CACHE } = process.env;
    const own = { PATH, HOME: this.home, COTAL_NATS_SERVER, NODE_COMPILE_CACHE, ...SCALED_LEASE, ...CHEAP_RUNTIMES };
    const env = Object.assign(own, ...applications.map((application) => application.env(this.model.url)), more);
    const [program, ...words] = [...this.#island.enter, 'sh', '-ec', `exec </dev/null; ${lines}`];
    return new Promise((resolve) => {
      execFile(program, words, { cwd: this.ws.root, env }, (error, stdout, stderr) =>
        resolve({ code: error?.code ?? 0, stdout, stderr }),
      );
    });
  };

  readonly succeed = async (lines: string, more = {}): Promise<string> => {
    const { code, stdout, stderr } = await this.shell(lines, more);
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  };

  async dispose(): Promise<void> {
    this.model?.close();
    await this.ws.dispose();
    await this.#island?.end();
  }
}
