/** Brings notices into the conversation that the user sees: through Claude Code's monitor, or as the answer of a hook. */
import type { Socket } from 'node:net';
import type { ApplicationFact, WakeFact } from '../../machines/session/session.machine.ts';
import { WAKE_PROMPT } from './applications.ts';
import type { Call, HookCall } from './hook-socket.ts';

/** The names that Codex and Gemini CLI give to the start and the end of a turn. */
const STARTS: readonly string[] = ['UserPromptSubmit', 'BeforeAgent'];
const ENDS: readonly string[] = ['Stop', 'AfterAgent'];

/** Codex drops the prompt, and asks no model. */
const NO_TURN = { decision: 'block', reason: 'plane3: no post waits for this conversation any more' };

export interface ConversationPorts {
  /** The events of the session's application. Any other comes from an application that was started in its shell. */
  readonly events: readonly string[];
  /** Gets the id under which an MCP server of the application holds posts. */
  addServer(holder: string): void;
  /** The notice that is due, if any. Each is given out once. */
  takeNotice(): Promise<string | undefined>;
  /** Undefined if the application has no queue of prompts. */
  readonly queue: ((conversation: string, signal: AbortSignal) => Promise<unknown>) | undefined;
  isDoubted(): boolean;
  tell(fact: ApplicationFact): void;
}

export class Conversation {
  readonly #setting: ConversationPorts;
  #monitor: Socket | undefined;
  /** The application's id of the conversation that the user has last typed in. */
  #id: string | undefined;
  #hasTools = false;

  constructor(setting: ConversationPorts) {
    this.#setting = setting;
  }

  readonly answer = (call: Call, caller: Socket): void => {
    if (call.kind === 'hook') {
      void this.#answerHook(call).then((answer) => caller.end(JSON.stringify(answer)));
    } else if (call.kind === 'monitor') {
      this.#keepMonitor(caller);
    } else {
      if (call.holder !== undefined) this.#setting.addServer(call.holder);
      this.#noteTools();
      caller.end();
    }
  };

  async wake(signal: AbortSignal): Promise<WakeFact> {
    const { queue, takeNotice } = this.#setting;
    if (queue !== undefined && this.#id !== undefined) {
      return queue(this.#id, signal).then(
        () => ({ type: 'wake.queued' }),
        () => ({ type: 'wake.failed' }),
      );
    }
    const notice = await takeNotice();
    if (notice !== undefined) this.#monitor?.write(`${notice}\n`);
    return { type: 'wake.delivered' };
  }

  #keepMonitor(monitor: Socket): void {
    this.#monitor = monitor;
    monitor.on('close', () => {
      if (this.#monitor === monitor) this.#setting.tell({ type: 'conversation.left' });
    });
    if (this.#hasTools) this.#setting.tell({ type: 'conversation.reachable' });
  }

  /**
   * Claude Code starts its monitor before it has our tools, and a turn that is woken by then cannot read a post.
   * Codex runs no hook at `/new`, but it asks for the tools for each new conversation.
   */
  #noteTools(): void {
    const { queue, tell } = this.#setting;
    if (!this.#hasTools && this.#monitor?.writable) tell({ type: 'conversation.reachable' });
    if (queue !== undefined && this.#id !== undefined) tell({ type: 'conversation.doubted' });
    this.#hasTools = true;
  }

  async #answerHook({ event, conversation, isSubagent, prompt }: HookCall): Promise<object> {
    const { events, queue, takeNotice, isDoubted, tell } = this.#setting;
    if (isSubagent || !events.includes(event)) return {};
    const isStart = STARTS.includes(event);
    const isWake = isStart && prompt === WAKE_PROMPT;
    if (isStart && !isWake) this.#id = conversation;
    if (isWake && (conversation !== this.#id || isDoubted())) return NO_TURN;
    if (conversation !== this.#id) return {};

    // First, because a notice that is still due would have a further wake queued.
    const taking = takeNotice();
    if (queue !== undefined && (isStart || isDoubted())) tell({ type: 'conversation.reachable' });
    const notice = await taking;
    if (notice === undefined) return isWake ? NO_TURN : {};
    // At the end of a turn, "block" has the model go on.
    if (ENDS.includes(event)) return { decision: 'block', reason: notice };
    return { hookSpecificOutput: { hookEventName: event, additionalContext: notice } };
  }
}
