/** Runs an application as a session of an agent: binds the effects of the machine `session`. */
import { closeSync } from 'node:fs';
import { type Actor, createActor, toPromise } from 'xstate';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { sessionMachine } from '../../machines/session/session.machine.ts';
import { ask } from '../../services/bind-effects.ts';
import { lockAgent } from './agent-lock.ts';
import { runApplication } from './application-process.ts';
import type { Application } from './applications.ts';
import { Conversation } from './conversation.ts';
import { type HookSocket, openHookSocket } from './hook-socket.ts';
import type { SessionNotices } from './notices.ts';
import { writeSessionFile } from './session-file.ts';
import { canWake, wakingFault } from './wakeability.ts';

export interface SessionOptions {
  readonly agent: { readonly account: string; readonly principal: string };
  readonly application: Application;
  /** The program and its arguments, as the user gave them. */
  readonly command: readonly string[];
  /** The options with which a command of `cotal` acts as the agent. */
  readonly place: { readonly as: string; readonly root?: string; readonly space?: string };
  /** Further variables for the application. */
  readonly variables: Readonly<Record<string, string>>;
  readonly notices: SessionNotices;
  /** Prints a line. It is not called while the application has the terminal. */
  say(line: string): void;
}

/**
 * Resolves with the application's exit code.
 * @throws Plane3Error `session.taken`, `session.program`, and what the listener throws at its start.
 */
export async function runSession(setting: SessionOptions): Promise<number> {
  const { agent, application, place, notices, say } = setting;
  const [program = '', ...words] = setting.command;
  const { queue } = application;
  let descriptor: number | undefined;
  let socket: HookSocket | undefined;
  let failure: unknown;

  const isReachable = (): boolean => canWake(actor.getSnapshot()) && socket?.isWhole() === true;
  const conversation = new Conversation({
    events: application.events,
    addServer: (holder) => notices.addServer(holder),
    exchange: (news) => notices.exchange(news, isReachable()),
    takeNotice: () => {
      actor.send({ type: 'notice.taken' });
      return notices.take();
    },
    queue: queue && ((id, signal) => queue(program, id, signal)),
    snapshot: () => actor.getSnapshot(),
    tell: (fact) => actor.send(fact),
  });
  /** The machine keeps only the fact that an effect has failed. */
  const keepFailure = (error: unknown): never => {
    failure = error;
    throw error;
  };

  async function claim(): Promise<boolean> {
    const lock = lockAgent(agent);
    if (lock.kind === 'taken') descriptor = lock.descriptor;
    if (lock.kind === 'unavailable') say(`! a second session of ${agent.principal} cannot be refused: ${lock.reason}`);
    return lock.kind !== 'held';
  }

  async function run(): Promise<number> {
    const { folder } = socket as HookSocket;
    const options = Object.entries(place);
    const mcp = ['mcp', ...options.map(([name, value]) => `--${name}=${value}`)];
    const variables = Object.fromEntries(options.map(([name, value]) => [`COTAL_${name.toUpperCase()}`, value]));
    const isOneTurn = words.some((word) => application.oneTurn?.includes(word));
    writeSessionFile(folder, { ...place, wakesWhenIdle: application.wakes !== 'never' && !isOneTurn });
    say(`• ${application.limits}.`);
    const exitCode = await runApplication(
      [program, ...application.words(mcp), ...words],
      // With GEMINI_CLI, our hook would take the application for a nested one.
      {
        ...process.env,
        ...application.variables,
        ...variables,
        ...setting.variables,
        COTAL_SESSION: folder,
        GEMINI_CLI: undefined,
      },
      folder,
    );
    const fault = wakingFault(actor.getSnapshot(), conversation.queueFailure);
    if (fault !== undefined) say(fault);
    return exitCode;
  }

  const machine = sessionMachine.provide({
    actors: {
      claimAgent: ask(async () => ({ type: (await claim().catch(keepFailure)) ? 'agent.claimed' : 'agent.taken' })),
      startListener: ask(async () => {
        const started = notices.start({
          onDue: () => actor.send({ type: 'notice.due' }),
          canWake: isReachable,
          isInTurn: () => actor.getSnapshot().hasTag('in-turn'),
        });
        say(await started.catch(keepFailure));
        return { type: 'listener.started' };
      }),
      openSocket: ask(async () => {
        socket = await openHookSocket(conversation.answer).catch(keepFailure);
        return { type: 'socket.opened' };
      }),
      runApplication: ask(async () => ({ type: 'application.exited', exitCode: await run().catch(keepFailure) })),
      wake: ask((_input, signal) => conversation.wake(signal)),
      close: ask(async () => {
        if (socket?.isWhole() === false)
          say(`! a file of ${socket.folder} was removed, so no hook could give a notice`);
        socket?.close();
        if (descriptor !== undefined) closeSync(descriptor);
        const trouble = await notices.stop();
        if (trouble !== undefined && failure === undefined) say(trouble);
        return { type: 'session.closed' };
      }),
    },
    actions: {
      shelvePosts: () => notices.shelve(),
      unshelvePosts: () => notices.unshelve(),
    },
  });
  const actor: Actor<typeof sessionMachine> = createActor(machine, { input: { wakes: application.wakes } });
  let told = '';
  actor.subscribe((session) => {
    const now = String([canWake(session), session.hasTag('in-turn')]);
    if (now !== told) notices.sessionChanged();
    told = now;
  });
  const { end, exitCode } = await toPromise(actor.start());
  if (end === 'exited') return exitCode;
  throw end === 'taken' ? new Plane3Error('session.taken', { principal: agent.principal }) : failure;
}
