/** `cotal session` with the real interactive applications, each in a terminal. */
import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { WAKE_PROMPT } from '../../src/connectors/session/applications.ts';
import { type Application, claude, codex, gemini } from './applications.ts';
import type { Computer } from './computer.ts';
import { answerPosts, lastAnswer, NOTICE, Window } from './window.ts';

export function describeSessions(computer: Computer): void {
  const { succeed } = computer;
  const windows: Window[] = [];
  afterAll(() => Promise.all(windows.map((window) => window.close())));

  async function windowOf(application: Application, name: string): Promise<Window> {
    await succeed(`cotal agent add ${name} --join team.sessions --direct`);
    windows.push(new Window(computer, application, name));
    return windows[windows.length - 1];
  }

  const post = ({ name }: Window, text: string) =>
    succeed(`cotal post --to ${name} ${text} --id ${name}-${text} --as alice`);
  const stateOf = async ({ name }: Window, text: string) =>
    JSON.parse(await succeed(`cotal job ${name}-${text} --to ${name} --as alice --json`)).state;

  /** Asks, or waits for the answer to what `post` has asked. */
  async function expectAnswer(window: Window, text: string): Promise<void> {
    const { name } = window;
    const { stdout } = await computer.shell(
      `cotal ask --to ${name} ${text} --id ${name}-${text} --as alice --wait 200s`,
    );
    expect(stdout, await window.diagnostics()).toBe(`${text.toUpperCase()}\n`);
    await window.idle();
  }

  /** A post comes while the model calls tools. The turn goes on until a request has the notice. */
  async function expectToldMidTurn(window: Window): Promise<void> {
    let told = '';
    await window.prompt('keep working', async function* () {
      await post(window, 'busy');
      for (let calls = 1; calls <= 50; calls++) {
        const seen = yield { tool: 'history', input: { channel: 'team.sessions', limit: calls } };
        if (!NOTICE.test(seen.news)) continue;
        told = seen.news;
        return yield* answerPosts(seen);
      }
    });
    expect(told).toMatch(NOTICE);
    expect(told).not.toMatch(/alice|busy/);
    await expectAnswer(window, 'busy');
  }

  /** Nothing is pending, and each question has one answer. */
  async function expectAnsweredOnce(window: Window, ...texts: string[]): Promise<void> {
    const answers = await succeed(`cotal history to.alice --from ${window.name} --as alice`);
    expect(answers.match(/(?<=: )[A-Z]+$/gm)).toEqual(texts.map((text) => text.toUpperCase()));
    expect(await succeed(`cotal inbox --as ${window.name} --no-confirm --json`)).toBe('');
  }

  describe('Claude Code under cotal session', () => {
    let ann: Window;
    let ben: Window;

    it('an idle Claude Code that a person asks is woken, asks a second session, and answers', async () => {
      [ann, ben] = await Promise.all([windowOf(claude, 'ann'), windowOf(claude, 'ben')]);
      ann.plan(async function* () {
        const [question] = lastAnswer(yield { tool: 'inbox', input: { addressed: true } }).posts;
        const { reply } = lastAnswer(yield { tool: 'ask', input: { to: 'ben', text: question.text } });
        yield { tool: 'post', input: { to: 'alice', text: reply.text, reply_to: question.id } };
        yield { tool: 'confirm', input: { receipts: [reply.receipt] } };
      });
      await Promise.all([ann.open(), ben.open()]);
      await Promise.all([ann.shows('Claude Code v'), ben.shows('Claude Code v')]);
      await expectAnswer(ann, 'relayed');
      expect(ann.seen[0].news).toMatch(NOTICE);
      await expectAnsweredOnce(ann, 'relayed');
    });

    it('a second session of an agent is refused while its Claude Code is open', async () => {
      expect(await ben.shell('cotal session --as ben -- claude')).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('local.ben already has a session'),
      });
    });

    it('Claude Code is told of a post in the middle of a turn', () => expectToldMidTurn(ben));

    it('Claude Code is woken after Ctrl-Z and fg, and after Esc', async () => {
      await ben.suspendAndResume();
      await ben.interrupt();
      await expectAnswer(ben, 'escaped');
    });

    /** Posts a job, which the model fetches and then works on without end. */
    async function startLongWork(window: Window, text: string): Promise<void> {
      const before = window.seen.length;
      window.plan(async function* () {
        yield { tool: 'inbox', input: { addressed: true } };
        await new Promise(() => {});
      });
      await post(window, text);
      await window.until(() => window.seen.length === before + 2);
    }

    it('Claude Code is reminded after a failed model request, but of fetched work neither in its turn nor after Esc, until /clear', async () => {
      await startLongWork(ben, 'hidden');
      const before = ben.seen.length;
      ann.isModelDown = true;
      await post(ann, 'failed');
      await ann.shows('scripted failure');
      ann.isModelDown = false;
      // This takes a reminder, so one would be due for ben too.
      await expectAnswer(ann, 'failed');
      await ben.escape();
      // This model asks for the unconfirmed posts too, and answers all that it gets.
      ben.plan((seen) => answerPosts({ ...seen, news: 'plane3: 1 again' }));
      await expectAnswer(ben, 'new');
      await expectAnswer(ben, 'newer');
      expect(ben.seen.slice(before).filter(({ news }) => news.includes('still unconfirmed.'))).toEqual([]);
      expect(await stateOf(ben, 'hidden')).toBe('running');
      await ben.type('/clear');
      await expectAnswer(ben, 'hidden');
      expect(ben.seen.at(-1)?.prompt).not.toContain('keep working');
      await expectAnswer(ben, 'cleared');
    });

    it('after Esc, a fetched post counts again once the person has sent a prompt', async () => {
      await startLongWork(ann, 'stopped');
      await ann.escape();
      await ann.prompt('something else');
      await expectAnswer(ann, 'next');
      expect(await stateOf(ann, 'stopped')).toBe('answered');
    });

    it('Claude Code is told in its turn that a job was cancelled', async () => {
      let told = '';
      ann.plan(async function* () {
        yield { tool: 'inbox', input: { addressed: true } };
        await succeed('cotal job ann-unwanted --to ann --as alice --cancel');
        for (let limit = 1; limit <= 50 && !NOTICE.test(told); limit++) {
          told = (yield { tool: 'history', input: { channel: 'team.sessions', limit } }).news;
        }
        yield { tool: 'inbox', input: { addressed: true } };
      });
      await post(ann, 'unwanted');
      await ann.until(() => told !== '' && !ann.isInTurn);
      expect(told).toContain('plane3: 1 job that you have fetched was cancelled');
      await ann.idle();
    });

    it('an idle Claude Code is woken when the request above its job is cancelled, and when a job that it has handed out is', async () => {
      const fetching = { tool: 'inbox', input: { addressed: true } };
      const answers = [];
      await succeed('cotal agent add planner --direct; cotal post --to planner whole --id above --as alice');
      ann.plan(async function* () {
        answers.push(lastAnswer(yield fetching));
        yield { tool: 'ask', input: { to: 'alice', id: 'handed-out', text: 'which?', wait_seconds: 0 } };
      });
      const worker = computer.shell(
        'cotal work --as planner --limit 1 -- cotal ask --child --to ann part --as planner',
      );
      await ann.until(() => answers[0]);
      await ann.idle();
      for (const [id, notice, named] of [
        ['above', 'you have fetched was cancelled', { cancelled: [{ id: answers[0].posts[0].id }] }],
        ['handed-out', 'you have handed out will get no reply', { ended: [{ id: 'handed-out' }] }],
      ]) {
        let told: object | undefined;
        // A reminder of the fetched job may come first.
        ann.plan(async function* awaitNotice({ news }) {
          if (news.includes(notice)) told = lastAnswer(yield fetching);
          else ann.plan(awaitNotice);
        });
        await succeed(`cotal job ${id} --cancel`);
        expect(await ann.until(() => told)).toMatchObject(named);
        await ann.idle();
      }
      await worker;
    });

    it('a Claude Code that waits for another gets its question back, and is told when no reply will come', async () => {
      const results = {};
      /** Waits again after each timeout. */
      async function* ask(input: object) {
        let answer = lastAnswer(yield { tool: 'ask', input });
        while (answer.outcome === 'waiting' && !answer.note.includes('Call inbox')) {
          answer = lastAnswer(yield { tool: 'ask', input: { id: answer.id } });
        }
        return answer;
      }
      const fetching = { tool: 'inbox', input: { addressed: true } };
      ben.plan(async function* () {
        [results.job] = lastAnswer(yield fetching).posts;
        const { reply } = yield* ask({ to: 'ann', text: 'which?' });
        results.first = lastAnswer(
          yield { tool: 'confirm', input: { receipts: [results.job.receipt, reply.receipt] } },
        );
        results.second = lastAnswer(yield { tool: 'confirm', input: { receipts: [results.job.receipt] } });
      });
      await ann.prompt('delegate', async function* () {
        const { id } = yield* ask({ to: 'ben', text: 'job' });
        const [question] = lastAnswer(yield fetching).posts;
        yield { tool: 'post', input: { reply_to: question.id, text: 'that one' } };
        results.end = yield* ask({ id });
        const { posts } = lastAnswer(yield fetching);
        yield { tool: 'confirm', input: { receipts: posts.map(({ receipt }) => receipt) } };
      });
      await ben.idle();
      expect(results).toMatchObject({
        job: { text: 'job', sender_waits: true },
        first: { unconfirmed: 1, kept: [results.job.receipt] },
        second: { unconfirmed: 0 },
        end: { outcome: 'no-reply' },
      });
    });

    it('Claude Code is woken across a restart of the mesh', async () => {
      await succeed('cotal down; cotal up --detach --no-manager');
      await expectAnswer(ben, 'restarted');
      await expectAnsweredOnce(ben, 'busy', 'escaped', 'new', 'newer', 'hidden', 'cleared', 'restarted');
      await expectAnsweredOnce(ann, 'relayed', 'failed', 'stopped', 'next');
    });

    it('a Claude Code that was quit leaves no process and answers nothing, and claude -p as a worker still ends', async () => {
      await Promise.all([ann.quit('/exit'), ben.quit('/exit')]);
      await post(ben, 'late');
      expect(await stateOf(ben, 'late')).toBe('queued');
      expect(await ben.shell('cotal work --as ben --reply --limit 1 -- claude -p')).toMatchObject({ code: 0 });
      expect(await succeed('cotal ask --to ben --id ben-late --as alice')).toBe('nothing\n');
      expect(await ben.shell('cotal session --as ben -- claude -p hello')).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('is over'),
      });
    });
  });

  describe('Codex under cotal session', () => {
    let cody: Window;

    it('Codex asks to trust the hooks, and gets at its first prompt what has come before', async () => {
      cody = await windowOf(codex, 'cody');
      await Promise.all([post(cody, 'early'), cody.open()]);
      await cody.shows('Trust all and continue');
      await cody.press('Down');
      await cody.shows('› 2. Trust all');
      await cody.press('Enter');
      await cody.shows('Ask Codex');
      await cody.prompt('hello');
      await expectAnswer(cody, 'early');
    });

    it('an idle Codex is woken', () => expectAnswer(cody, 'idle'));

    it('Codex is told of a post in the middle of a turn', () => expectToldMidTurn(cody));

    it('after Esc, Codex gets a post when the user types', async () => {
      await cody.interrupt();
      await post(cody, 'escaped');
      await cody.prompt('go on');
      await expectAnswer(cody, 'escaped');
    });

    it('after /new, no notice runs in the conversation that Codex no longer shows', async () => {
      const [old] = /[\da-f-]{36}(?=\.jsonl)/.exec((await cody.shell('ls -R ~/.codex/sessions')).stdout) ?? [];
      await cody.type('/new');
      await cody.until(async () => !(await cody.screen()).includes('is over'));
      const before = cody.seen.length;
      await post(cody, 'anew');
      // Even a wake that is queued there starts no turn: the first one is that of the prompt behind it.
      await cody.shell(`for text in '${WAKE_PROMPT}' behind; do codex queue --thread ${old} --message "$text"; done`);
      expect((await cody.until(() => cody.seen[before])).news).toContain('behind');
      await cody.until(async () => (await stateOf(cody, 'anew')) === 'answered' && !cody.isInTurn);
      await cody.prompt('begin');
      await expectAnswer(cody, 'later');
      expect(cody.seen.at(-1)?.prompt).toContain('begin');
    });

    it('a Codex that was quit leaves no process, and has answered each post once', async () => {
      await cody.suspendAndResume();
      await cody.quit('/quit');
      await expectAnsweredOnce(cody, 'early', 'idle', 'busy', 'escaped', 'anew', 'later');
      expect(readFileSync(cody.settings, 'utf8')).not.toContain('mcp_servers');
    });
  });

  describe('Gemini CLI under cotal session', () => {
    let gem: Window;

    it('Gemini CLI starts with the entry that the command prints, and gets a post at the next prompt', async () => {
      gem = await windowOf(gemini, 'gem');
      // The entry of another agent serves this one too.
      const refused = await gem.shell('cotal session --as carol -- gemini');
      expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining(gem.settings) });
      gem.configure(refused.stdout);
      await Promise.all([post(gem, 'idle'), gem.open()]);
      await gem.shows('Type your message');
      expect([gem.seen, await stateOf(gem, 'idle')]).toEqual([[], 'queued']);
      await gem.prompt('hello');
      await expectAnswer(gem, 'idle');
    });

    it('Gemini CLI is told of a post in the middle of a turn', () => expectToldMidTurn(gem));

    it('a Gemini CLI that was quit leaves no process', async () => {
      await gem.quit('/quit');
      await expectAnsweredOnce(gem, 'idle', 'busy');
    });

    it('under cotal work, the entry of Gemini CLI gives no notice, and its questions are child jobs', async () => {
      await succeed('cotal post --to carol plan --id gem-plan --as alice; cotal post --to carol more --as alice');
      let tree = '';
      const before = gem.seen.length;
      gem.plan(async function* () {
        yield { tool: 'ask', input: { to: 'gem', text: 'when?', wait_seconds: 0 } };
        tree = await succeed('cotal job gem-plan');
      });
      expect(await gem.shell('cotal work --as carol --limit 1 -- gemini -p work')).toMatchObject({ code: 0 });
      expect(tree).toContain('└─ gem');
      expect(JSON.stringify(gem.seen.slice(before))).not.toMatch(NOTICE);
    });
  });
}
