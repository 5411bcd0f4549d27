/** Brings notices into the conversation that the user sees: through Claude Code's monitor, or as the answer of a hook. */
import type { Socket } from 'node:net';
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { ServerNews, SessionState } from '../../domain/listen/exchange.ts';
import type { ApplicationFact, SessionSnapshot, WakeFact } from '../../machines/session/session.machine.ts';
import { WAKE_PROMPT } from './applications.ts';
import type { Call, HookCall } from './hook-socket.ts';

/** The names that Codex and Gemini CLI give to the start and the end of a turn. */
const STARTS: readonly string[] = ['UserPromptSubmit', 'BeforeAgent'];
const ENDS: readonly string[] = ['Stop', 'AfterAgent'];

/** How a prompt of Claude Code begins that comes from a monitor or a background task. */
const NO_PERSON = '<task-notification>';

/** Codex drops the prompt, and asks no model. */
const NO_TURN = { decision: 'block', reason: 'plane3: no post waits for this conversation any more' };

export interface ConversationPorts {
  /** The events of the session's application. Any other comes from an application that was started in its shell. */
  readonly events: readonly string[];
  /** Gets the id under which an MCP server of the application holds posts. */
  addServer(holder: string): void;
  exchange(news: ServerNews): SessionState;
  /** The notice that is due, if any. Each is given out once. */
  takeNotice(): Promise<string | undefined>;
  /** Undefined if the application has no queue of prompts. */
  readonly queue: ((conversation: string, signal: AbortSignal) => Promise<unknown>) | undefined;
  snapshot(): SessionSnapshot;
  tell(fact: ApplicationFact): void;
}

export class Conversation {
  readonly #setting: ConversationPorts;
  readonly #monitors = new Set<Socket>();
  /** Why the queue has last refused a wake. */
  queueFailure = '';

  constructor(setting: ConversationPorts) {
    this.#setting = setting;
  }

  readonly answer = (call: Call, caller: Socket): void => {
    if (call.kind === 'hook') {
      void this.#answerHook(call).then((answer) => caller.end(JSON.stringify(answer)));
    } else if (call.kind === 'monitor') {
      this.#keepMonitor(caller);
    } else if (call.kind === 'exchange') {
      caller.end(JSON.stringify(this.#setting.exchange(call)));
    } else {
      if (call.holder !== undefined) this.#setting.addServer(call.holder);
      this.#setting.tell({ type: 'tools.listed' });
      caller.end();
    }
  };

  async wake(signal: AbortSignal): Promise<WakeFact> {
    const { queue, takeNotice, snapshot } = this.#setting;
    const { conversation } = snapshot().context;
    if (queue !== undefined && conversation !== null) {
      try {
        await queue(conversation, signal);
        return { type: 'wake.queued' };
      } catch (error) {
        if (!signal.aborted) this.queueFailure = Object(error).stderr?.trim() || messageOf(error);
        return { type: 'wake.failed' };
      }
    }
    const notice = await takeNotice();
    // Nothing tells which of several monitors the model hears.
    if (notice !== undefined) for (const monitor of this.#monitors) monitor.write(`${notice}\n`);
    return { type: 'wake.delivered' };
  }

  #keepMonitor(monitor: Socket): void {
    this.#monitors.add(monitor);
    monitor.on('close', () => {
      this.#monitors.delete(monitor);
      if (this.#monitors.size === 0) this.#setting.tell({ type: 'monitor.ended' });
    });
    this.#setting.tell({ type: 'monitor.connected' });
  }

  async #answerHook(call: HookCall): Promise<object> {
    const { events, snapshot, tell } = this.#setting;
    if (call.isSubagent || !events.includes(call.event)) return {};
    if (snapshot().context.wakes !== 'monitor') return this.#answerWithNotice(call);
    for (const fact of turnFactsOf(call)) tell(fact);
    return {};
  }

  async #answerWithNotice({ event, conversation, prompt }: HookCall): Promise<object> {
    const { queue, takeNotice, snapshot, tell } = this.#setting;
    const isStart = STARTS.includes(event);
    const isWake = isStart && prompt === WAKE_PROMPT;
    if (isStart && !isWake) tell({ type: 'conversation.chosen', conversation });
    const [isChosen, isDoubted] = [conversation === snapshot().context.conversation, snapshot().hasTag('doubted')];
    if (isWake && (!isChosen || isDoubted)) return NO_TURN;
    if (!isChosen) return {};

    // First, because a notice that is still due would have a further wake queued.
    const taking = takeNotice();
    if (queue !== undefined && (isStart || isDoubted)) tell({ type: 'conversation.reachable' });
    const notice = await taking;
    if (notice === undefined) return isWake ? NO_TURN : {};
    // At the end of a turn, "block" has the model go on.
    if (ENDS.includes(event)) return { decision: 'block', reason: notice };
    return { hookSpecificOutput: { hookEventName: event, additionalContext: notice } };
  }
}

/** What a hook of Claude Code shows. A prompt that comes during a turn has the id of that turn. */
function turnFactsOf({ event, turn = '', prompt }: HookCall): ApplicationFact[] {
  if (event === 'SessionStart') return [{ type: 'conversation.begun' }];
  if (event === 'Stop' || event === 'StopFailure') return [{ type: 'turn.ended' }];
  const isOfPerson = prompt !== undefined && !prompt.startsWith(NO_PERSON);
  return [{ type: 'turn.heard', turn }, ...(isOfPerson ? [{ type: 'person.prompted' as const }] : [])];
}
