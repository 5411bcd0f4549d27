/** Real AI applications, with the entries and commands of the manual. Their exit codes prove nothing: what the model saw does. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { COTAL } from '../support/cli.ts';
import { until } from '../support/until.ts';
import { type Application, applications } from './applications.ts';
import { Computer } from './computer.ts';
import { answerIn, type Seen } from './model.ts';
import { describeSessions } from './sessions.ts';

const page = readFileSync(new URL('../../docs/workers.md', import.meta.url), 'utf8');
const entries = readFileSync(new URL('../../docs/reference/applications.md', import.meta.url), 'utf8');
const computer = new Computer();
const { ws, home, shell, succeed } = computer;

async function configure({ name, language, file, settings }: Application, hasEntry: boolean): Promise<void> {
  const pattern = language ? `^\`\`\`${language}\n(.*?)^\`\`\`` : `^(${name} mcp add-json [^\n]*)`;
  const [, printed] = new RegExp(pattern, 'ms').exec(entries) ?? [];
  const entry = printed.replace('/path/to/cotal', COTAL).replace('/path/to/workspace', ws.root);
  const path = join(home, file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, settings({ entry: hasEntry ? entry : undefined, url: computer.model.url }));
  if (hasEntry && !language) await succeed(entry);
}

const answersOf = (seen: Seen[]) => seen.at(-1)?.results.map(answerIn);
const untilNothingPending = () =>
  until(async () => (await succeed('cotal inbox --as bob --no-confirm --json')) === '', 'bob has pending posts');

/** With an empty cache, the three applications are downloaded while the suite's heaviest files run. */
const INSTALL_MS = 600_000;

beforeAll(
  () =>
    computer.start(`for name in alice bob carol; do cotal agent add $name --direct --read 'team.>' --post 'team.>'; done
    cotal join team.plan --as bob`),
  INSTALL_MS,
);
afterAll(() => computer.dispose());

describe.each(applications)('$name', (application) => {
  const { name, turn } = application;

  it(`${name} on cotal mcp loses no post when its model request fails, and its next run replies and confirms unattended`, async () => {
    await configure(application, true);
    await succeed(`cotal post team.plan 'ready?' --as alice --id ${name}; cotal post team.plan 'a note' --as alice`);
    const posts = [{ from: 'local.alice', text: 'ready?' }, { text: 'a note' }];
    const failed = computer.model.play(application, { tool: 'inbox', input: {} }, { status: 429 });
    const failure = await shell(turn);
    expect(answersOf(failed), failure.stderr).toMatchObject([{ posts, unconfirmed: 2 }]);

    const asked = succeed(`cotal ask team.plan 'ready?' --as alice --id ${name}`);
    const shown = ({ results }: Seen) => answerIn(results[0]).posts;
    const seen = computer.model.play(
      application,
      // Nothing that the model is offered forbids these.
      ({ tools }) => {
        const added = 'wait_for_previous' in tools.inbox.properties && { wait_for_previous: true };
        return { tool: 'inbox', input: { limit: 100, wait_seconds: 600, ...added } };
      },
      (now) => ({ tool: 'post', input: { channel: 'team.plan', text: 'yes', reply_to: shown(now)[0].id } }),
      (now) => ({ tool: 'confirm', input: { receipts: [shown(now)[1].receipt] } }),
      { tool: 'inbox', input: {} },
      { text: 'done' },
    );
    expect(await succeed(turn)).toBe('done\n');
    expect(Object.keys(seen[0].tools).sort()).toEqual([
      'ask',
      'cancel',
      'channels',
      'confirm',
      'history',
      'inbox',
      'post',
      'skip',
    ]);
    expect(answersOf(seen)).toMatchObject([
      { posts },
      { confirmed: true },
      { unconfirmed: 0 },
      { posts: [], more: false },
    ]);
    expect(await asked).toBe('yes\n');
    await untilNothingPending();
  });

  it(`${name} under cotal work delegates through MCP to a child, which ends with its job`, async () => {
    await configure(application, true);
    // In GitHub Actions, Gemini CLI passes on only the variables of the entry, and it expands a `$` in their values.
    const id = `'plan-${name}-$HOME'`;
    await succeed(`cotal post --to bob 'plan it' --as alice --id ${id}`);
    let tree = '';
    const seen = computer.model.play(
      application,
      { tool: 'ask', input: { to: 'carol', text: 'when?', wait_seconds: 0 } },
      async () => {
        tree = await succeed(`cotal job ${id}; cotal job ${id} --cancel`);
        return { text: 'too late' };
      },
    );
    await succeed(`GITHUB_SHA=0 cotal work --as bob --reply --limit 1 -- ${turn}`);
    await until(
      () => tree,
      () => seen,
    );
    expect(tree).toContain(`└─ carol (id ${answersOf(seen)[0].id}, `);
    expect(await succeed('cotal inbox --confirm --as carol')).toBe('no new posts\n');
  });

  if (application.name !== 'codex') {
    it(`${name} acts as the agent of COTAL_AS, with the same entry`, async () => {
      await configure(application, true);
      await succeed('cotal post --to carol "who are you?" --as alice');
      const seen = computer.model.play(application, { tool: 'channels', input: {} }, { text: 'carol' });
      await succeed(`cotal work --as carol --limit 1 -- env COTAL_AS=carol ${turn}`);
      expect(answersOf(seen)).toMatchObject([{ you: 'local.carol' }]);
    });
  }

  it(`${name} lets its model repeat ask, cancel and skip unattended`, async () => {
    await configure(application, true);
    const job = { to: 'carol', id: `slow-${name}` };
    const seen = computer.model.play(
      application,
      ...Array(7).fill({ tool: 'ask', input: { ...job, text: 'when?', wait_seconds: 0 } }),
      { tool: 'cancel', input: job },
      { tool: 'skip', input: { channel: 'team.plan', up_to: 1 } },
      { text: 'done' },
    );
    expect(await succeed(turn)).toBe('done\n');
    expect(answersOf(seen).slice(7)).toMatchObject([{ cancelled: true }, { skipped: 0 }]);
  });

  // Only the worker notices that the daemon is gone, so one application is enough for that.
  const killsDaemon = application === applications[0];
  const mishaps = `its first run fails${killsDaemon ? ' and the daemon is killed' : ''}`;

  it(`${name} under cotal work answers a waiting question once, although ${mishaps}`, async () => {
    await configure(application, false);
    const [line] = new RegExp(`^cotal work .* -- ${name} .*`, 'm').exec(page) ?? [];
    const question = `What is six times seven, ${name}?`;
    const asked = succeed(`cotal ask team.plan '${question}' --as alice`);
    await succeed('cotal inbox --as bob --no-confirm --wait 2m');
    const seen = computer.model.play(application, { status: 429 }, () => {
      if (killsDaemon) process.kill(ws.recorded('delivery') ?? Number.NaN, 'SIGKILL');
      return { text: '42' };
    });
    await succeed(`${line?.replace(' -- ', ' --limit 1 -- ')}`);
    expect(await asked).toBe('42\n');
    expect(seen.map(({ prompt }) => prompt.includes(question))).toEqual([true, true]);
    if (killsDaemon) await succeed('cotal up --detach --no-manager --standby');
    await untilNothingPending();
    const history = await succeed('cotal channel history team.plan --as alice');
    expect(history.slice(history.indexOf(question)).match(/: 42$/gm)).toHaveLength(1);
  });
});

// In this file, so that the applications are installed only once.
describeSessions(computer);
