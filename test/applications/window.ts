/** A terminal window in which a person has started `cotal session`, and the scripted model behind its application. */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { environmentOf, inspectProcess, pidsByProc } from '../../src/services/local/processes/processes.ts';
import { until } from '../support/until.ts';
import type { Application } from './applications.ts';
import type { Computer } from './computer.ts';
import { answerIn, type Seen, type Step } from './model.ts';

/** One turn of the model: it yields its steps, and gets the request that follows each. */
export type Turn = (first: Seen) => AsyncGenerator<Step, void, Seen>;

export const NOTICE = /plane3: \d+ /;
const PATIENCE_MS = 120_000;
export const lastAnswer = ({ results }: Seen) => answerIn(results.at(-1));

/** What a model does that follows a notice: it answers each post with its text in capitals. */
export const answerPosts: Turn = async function* ({ news }) {
  if (!NOTICE.test(news)) return;
  const again = /plane3: \d+ [^"]*again/.test(news) && { again: true };
  const { posts } = lastAnswer(yield { tool: 'inbox', input: { addressed: true, ...again } });
  for (const { from, id, text } of posts) {
    yield { tool: 'post', input: { to: from, text: text.toUpperCase(), reply_to: id } };
  }
};

export class Window {
  readonly name: string;
  readonly home: string;
  /** The requests of turns. */
  readonly seen: Seen[] = [];
  isModelDown = false;
  readonly #computer: Computer;
  readonly #application: Application;
  readonly #env: Record<string, string>;
  readonly #planned: Turn[] = [];
  #turn: ReturnType<Turn> | undefined;
  #ended = 0;

  constructor(computer: Computer, application: Application, name: string) {
    this.#computer = computer;
    this.#application = application;
    this.name = name;
    this.home = join(computer.ws.folder, name);
    const model = computer.model.at(name);
    model.play(application, (seen) => this.#step(seen));
    this.#env = {
      ...application.env(model.url),
      ...{ HOME: this.home, COTAL_HOME: join(computer.home, '.cotal'), LANG: 'C.UTF-8', SHELL: '/bin/sh' },
    };
    this.configure(undefined);
    for (const [file, settings] of Object.entries(application.terminalFiles ?? {})) {
      mkdirSync(dirname(join(this.home, file)), { recursive: true });
      writeFileSync(join(this.home, file), JSON.stringify(settings));
    }
  }

  get settings(): string {
    return join(this.home, this.#application.file);
  }

  get isInTurn(): boolean {
    return this.#turn !== undefined;
  }

  configure(entry: string | undefined): void {
    const { model, ws } = this.#computer;
    mkdirSync(dirname(this.settings), { recursive: true });
    writeFileSync(this.settings, this.#application.settings({ entry, url: model.at(this.name).url, trusted: ws.root }));
  }

  async #step(seen: Seen): Promise<Step> {
    if (this.isModelDown) return { status: 400 };
    // Such as the request for a title.
    if (Object.keys(seen.tools).length === 0) return { text: 'nothing' };
    this.seen.push(seen);
    this.#turn ??= (this.#planned.shift() ?? answerPosts)(seen);
    const turn = this.#turn;
    const { value } = await turn.next(seen);
    if (value !== undefined && 'tool' in value) return value;
    if (this.#turn === turn) this.#turn = undefined;
    return value ?? { text: `turn ${++this.#ended} is over` };
  }

  /** The model's next turn, in place of `answerPosts`. */
  plan(turn: Turn): void {
    this.#planned.push(turn);
  }

  /** Runs lines of shell as the person of this window, but without its terminal. */
  shell(lines: string) {
    return this.#computer.shell(lines, this.#env);
  }

  async open(): Promise<void> {
    const line = `cotal session --as ${this.name} -- ${this.#application.name}`;
    await this.#computer.succeed(`tmux -f /dev/null -S ${this.home}/tmux new-session -d -x 160 -y 50 sh`, this.#env);
    await this.#tmux('send-keys', line, 'Enter');
  }

  async #tmux(...words: string[]): Promise<string> {
    return (await promisify(execFile)('tmux', ['-S', join(this.home, 'tmux'), ...words])).stdout;
  }

  screen(): Promise<string> {
    return this.#tmux('capture-pane', '-p', '-J');
  }

  until<T>(condition: () => T | Promise<T>) {
    return until(condition, () => this.diagnostics(), PATIENCE_MS);
  }

  async diagnostics(): Promise<string> {
    const screen = (await this.screen()).replace(/[^ -~\n]+/g, '').replace(/\s*\n/g, '\n');
    const processes = this.processes().map(({ pid, line }) => `${pid} ${line.slice(0, 300)}`);
    return [screen, this.seen.at(-1)?.news.slice(-2_000), ...processes].join('\n');
  }

  async shows(text: string | RegExp): Promise<void> {
    await this.until(async () => (await this.screen()).match(text));
  }

  /** Waits until the application shows the end of the model's last turn. */
  async idle(): Promise<void> {
    await this.until(async () => !this.#turn && (await this.screen()).includes(`turn ${this.#ended} is over`));
  }

  async press(key: string): Promise<void> {
    await this.#tmux('send-keys', key);
  }

  async type(text: string): Promise<void> {
    await this.#tmux('send-keys', '-l', text);
    await this.shows(new RegExp(`[›>❯]\\s${text}`));
    // The applications take an Enter that follows at once for a line of a pasted text.
    await pause(500);
    await this.press('Enter');
  }

  /** Types a prompt, and waits for the end of its turn. */
  async prompt(text: string, turn: Turn = answerPosts): Promise<void> {
    const before = this.#ended;
    this.plan(turn);
    await this.type(text);
    await this.until(() => this.#ended > before);
    await this.idle();
  }

  /** Starts a turn whose model never answers, and ends it with Esc. */
  async interrupt(): Promise<void> {
    const before = this.seen.length;
    this.plan(async function* () {
      yield { tool: 'channels', input: {} };
      await new Promise(() => {});
    });
    await this.type('think hard');
    await this.until(() => this.seen.length === before + 2);
    await this.escape();
  }

  /** Stops the running turn. */
  async escape(): Promise<void> {
    this.#turn = undefined;
    const count = async () => (await this.screen()).match(/interrupted/gi)?.length ?? 0;
    const before = await count();
    await this.press('Escape');
    await this.until(async () => (await count()) > before);
  }

  /** Ctrl-Z, and `fg` once the shell has the terminal. */
  async suspendAndResume(): Promise<void> {
    await this.press('C-z');
    await this.shows(/Stopped/);
    await this.#tmux('send-keys', 'clear; fg', 'Enter');
    await this.until(async () => /^(?!.*Stopped).*is over/s.test(await this.screen()));
  }

  /** The processes that the session has started. */
  processes(): { pid: number; line: string }[] {
    return pidsByProc(() => true)
      .filter((pid) => environmentOf(pid).includes(`HOME=${this.home}`))
      .map((pid) => ({ pid, line: Object(inspectProcess(pid)).argv?.join(' ').trim() ?? '' }))
      .filter(({ line }) => !/^(tmux .*|(sh -c )?sh|)$/.test(line));
  }

  /** Quits the application, and waits until nothing of the session is left. */
  async quit(command: string): Promise<void> {
    await this.type(command);
    await this.until(() => this.processes().length === 0);
    await this.#tmux('send-keys', 'echo "exit code $?"', 'Enter');
    await this.shows('exit code 0');
    expect(await this.screen()).not.toContain('could not be woken');
  }

  async close(): Promise<void> {
    await this.#tmux('kill-server').catch(() => {});
  }
}
