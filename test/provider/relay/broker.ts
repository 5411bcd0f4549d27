/**
 * A real relay broker, with a home of its own. Its workers record what they are shown. It gets none of our environment,
 * sends no telemetry, and reaches only the server at `url`.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Runbook } from '../../support/runbook.ts';
import { requireTool } from '../../support/tools.ts';
import { until } from '../../support/until.ts';
import type { Workstation } from '../../support/workstation.ts';
import { requested } from '../support/requested.ts';

const packages = { '12.4.1': 'relay-broker-current', '9.1.6': 'relay-broker-legacy' } as const;
export type Version = keyof typeof packages;

requireTool('relay-brokers');

const API_KEY = 'br_test';
const PATIENCE_MS = 90_000;
/** The prompt tells the broker that the worker is ready. */
const RECORDER = `#!/bin/sh
printf %s "$RELAY_AGENT_TOKEN" > "$HOME/$RELAY_AGENT_NAME.token"
printf "> "
exec tee -a "$HOME/$RELAY_AGENT_NAME.seen"
`;

export class RelayBroker {
  readonly #home = mkdtempSync(join(tmpdir(), 'plane3-relay-'));
  readonly #of: { readonly version: Version; readonly url: string; readonly key: string };
  #child: ChildProcess | undefined;
  #api = '';
  /** What the current process has written. */
  log = '';

  constructor(of: { readonly version: Version; readonly url: string; readonly key: string }) {
    this.#of = of;
    writeFileSync(join(this.#home, 'recorder'), RECORDER, { mode: 0o755 });
  }

  /** Starts the broker under the name `desk`, with the state that its last run left. */
  async start(): Promise<void> {
    const { version, url, key } = this.#of;
    const binary = new URL(`../../../node_modules/${packages[version]}/bin/agent-relay-broker`, import.meta.url);
    const flags = ['--instance-name', 'desk', '--workspace-key', key, '--api-port', '0'];
    // Stdin stays an open, silent pipe: the broker ends with it, and buffers all that comes through it.
    const child = spawn(fileURLToPath(binary), ['init', ...flags, '--state-dir', join(this.#home, 'state')], {
      cwd: this.#home,
      env: {
        PATH: '/usr/bin:/bin',
        HOME: this.#home,
        XDG_DATA_HOME: join(this.#home, 'data'),
        AGENT_RELAY_TELEMETRY_DISABLED: '1',
        DO_NOT_TRACK: '1',
        RELAYCAST_BASE_URL: url,
        RELAY_BASE_URL: url,
        RELAY_BROKER_API_KEY: API_KEY,
        RELAY_INJECT_RATE_MS: '0',
        NO_COLOR: '1',
        RUST_LOG: 'info',
        AGENT_RELAY_BROKER_LOG: 'stderr',
      },
    });
    await once(child, 'spawn');
    this.#child = child;
    this.log = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (this.log += data));
    this.#api = await this.until(() => /listening on (http:\/\/127\.0\.0\.1:\d+)/.exec(this.log)?.[1], 'its address');
    await this.until(() => this.call('GET', '/api/spawned'), 'its API');
  }

  /** Calls the broker's own API. Rejects unless it reports success. */
  async call(method: string, path: string, body?: object): Promise<Record<string, unknown>> {
    const text = body === undefined ? '' : JSON.stringify(body);
    const headers = {
      'x-api-key': API_KEY,
      'content-type': 'application/json',
      'content-length': `${Buffer.byteLength(text)}`,
    };
    const answer = await requested(new URL(path, this.#api), { method, headers, body: text });
    const data = answer.status === 200 ? (JSON.parse(answer.text) as Record<string, unknown>) : { success: false };
    if (data.success === false) throw new Error(`${method} ${path}: ${answer.text}\n${this.log.slice(-3_000)}`);
    return data;
  }

  /** Spawns a worker in `general`, with an empty record, and returns its token. With a token it is that agent again. */
  async spawn(name: string, token?: string): Promise<string> {
    for (const file of [`${name}.seen`, `${name}.token`]) rmSync(join(this.#home, file), { force: true });
    const cli = join(this.#home, 'recorder');
    await this.call('POST', '/api/spawn', { name, cli, channels: ['general'], agent_token: token });
    await this.until(() => existsSync(join(this.#home, `${name}.seen`)), `the start of ${name}`);
    return readFileSync(join(this.#home, `${name}.token`), 'utf8');
  }

  /** Resumes a worker with the manual's commands, with an empty record. */
  async resume(name: string, station: Workstation): Promise<void> {
    rmSync(join(this.#home, `${name}.seen`), { force: true });
    const values = {
      API_KEY,
      'Bearer KEY': `Bearer ${this.#of.key}`,
      URL: this.#of.url,
      'http://127.0.0.1:3888': this.#api,
      '/ann/': `/${name}/`,
      '"ann"': `"${name}"`,
      claude: join(this.#home, 'recorder'),
    };
    await new Runbook('reference/provider-protocol.md', values).run("Resume a relay broker's agent", station);
    await this.until(() => existsSync(join(this.#home, `${name}.seen`)), `the start of ${name}`);
  }

  /** What a worker was shown so far, each as `SENDER[ in #CHANNEL]: TEXT`. */
  record(name: string): string[] {
    const seen = readFileSync(join(this.#home, `${name}.seen`), 'utf8');
    return [...seen.matchAll(/message from (.*?) \[.*?\]: (.*)/g)].map(([, from, text]) => `${from}: ${text}`);
  }

  /** Waits until a worker was shown `text`, and returns its record. */
  async shown(name: string, text: string): Promise<string[]> {
    await this.until(
      () => this.record(name).some((line) => line.endsWith(`: ${text}`)),
      `${name} to be shown "${text}"`,
    );
    return this.record(name);
  }

  until<T>(condition: () => T | Promise<T>, what: string): ReturnType<typeof until<T>> {
    return until(condition, () => `waited for ${what}\n${this.log.slice(-3_000)}`, PATIENCE_MS);
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    if (!this.#child?.kill(signal)) return;
    this.#child.stdin?.end();
    await once(this.#child, 'exit');
  }

  async dispose(): Promise<void> {
    await this.stop();
    rmSync(this.#home, { recursive: true, force: true, maxRetries: 5 });
  }
}
