/** The applications that `cotal session` can start, and how each gets our tools and its notices for one start. */
import { execFile } from 'node:child_process';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { SessionInput } from '../../machines/session/session.machine.ts';

export const COTAL = fileURLToPath(new URL('../../../bin/cotal', import.meta.url));
const PLUGIN = fileURLToPath(new URL('plugin', import.meta.url));

/**
 * Codex remembers its trust in a hook by the hook's text, and Gemini CLI has it in its settings: do not change it.
 * It always exits with 0, because another code can block the prompt. Once a session's folder is gone, another user
 * could make one of that name, hence `-O`. `cat` saves the application from writing to a closed pipe.
 */
export const HOOK_COMMAND =
  'test -O "$COTAL_SESSION" && /bin/sh "$COTAL_SESSION/hook" 2>/dev/null || cat >/dev/null || true';

/** The prompt that wakes Codex. The notice is added when the turn starts, which can be much later. */
export const WAKE_PROMPT = 'plane3: posts are waiting for you.';

export interface Application {
  /** When it gets a post, and when not. */
  readonly limits: string;
  readonly wakes: SessionInput['wakes'];
  /** The arguments with which it ends after one turn, so that nothing can wake it. */
  readonly oneTurn?: readonly string[];
  /** Variables that it needs in a session. */
  readonly variables?: Readonly<Record<string, string>>;
  /** The events at which it runs our hook. */
  readonly events: readonly string[];
  /**
   * The arguments that go before the user's.
   * @param mcp The arguments of `cotal` for our tools.
   */
  words(mcp: readonly string[]): string[];
  /** Has the application start a turn in this conversation with `WAKE_PROMPT`, once it is idle. */
  queue?(program: string, conversation: string, signal: AbortSignal): Promise<unknown>;
}

const claude: Application = {
  limits: 'Claude Code is woken when it is idle; in a turn, it is told after the running tool',
  wakes: 'monitor',
  oneTurn: ['-p', '--print'],
  // The agent view runs all conversations in one background service, which keeps the variables of the first session.
  variables: { CLAUDE_CODE_DISABLE_AGENT_VIEW: '1' },
  events: ['SessionStart', 'UserPromptSubmit', 'PreToolUse', 'Stop', 'StopFailure'],
  // Without "=", a flag would take the user's prompt too. Without `alwaysLoad`, a woken turn may lack the tools.
  words: (mcp) => [
    `--plugin-dir=${PLUGIN}`,
    `--mcp-config=${JSON.stringify({ mcpServers: { plane3: { command: COTAL, args: mcp, alwaysLoad: true } } })}`,
    '--allowedTools=mcp__plane3',
  ],
};

const QUEUE_TIMEOUT_MS = 60_000;

const codex: Application = {
  limits: `Codex asks once to trust our hooks, and gets no notice without them. In a turn, it is told after the running tool.
  It is woken once you have sent a prompt in the conversation; after Esc, only when you type`,
  wakes: 'queue',
  oneTurn: ['exec'],
  events: ['UserPromptSubmit', 'PostToolUse', 'Stop'],
  words: (mcp) => {
    const server = {
      command: COTAL,
      args: mcp,
      env_vars: ['COTAL_HOME', 'COTAL_NODEJS', 'COTAL_SESSION'],
      required: true,
      startup_timeout_sec: 60,
      default_tools_approval_mode: 'approve',
    };
    // These values are TOML as well as JSON.
    return [
      ...Object.entries(server).map(([key, value]) => `mcp_servers.plane3.${key}=${JSON.stringify(value)}`),
      ...codex.events.map(
        (event) => `hooks.${event}=[{hooks=[{type="command",command=${JSON.stringify(HOOK_COMMAND)}}]}]`,
      ),
    ].flatMap((setting) => ['-c', setting]);
  },
  queue: (program, conversation, signal) =>
    promisify(execFile)(program, ['queue', `--thread=${conversation}`, `--message=${WAKE_PROMPT}`], {
      signal,
      timeout: QUEUE_TIMEOUT_MS,
    }),
};

/** No flag gives it a server or a hook: see `gemini-entry.ts`. */
export const gemini: Application = {
  limits:
    'Gemini CLI is not woken when it is idle: it is told at your next prompt, and in a turn after the running tool',
  wakes: 'never',
  events: ['BeforeAgent', 'AfterTool', 'AfterAgent'],
  words: () => [],
};

const APPLICATIONS: ReadonlyMap<string, Application> = new Map(Object.entries({ claude, codex, gemini }));

/** @throws Plane3Error `session.application`. */
export function applicationOf(program: string): Application {
  const application = APPLICATIONS.get(basename(program));
  if (application !== undefined) return application;
  throw new Plane3Error('session.application', { program, known: [...APPLICATIONS.keys()].join(', ') });
}
