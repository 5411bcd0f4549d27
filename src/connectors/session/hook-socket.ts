/**
 * The socket on which a session hears from its application's hooks. It is in a folder that only this user can enter,
 * beside the script `hook` that calls it. COTAL_SESSION names that folder, so the hooks' commands are always the same.
 */
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { json } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { z } from 'zod';
import {
  type ServerNews,
  type SessionState,
  serverNewsSchema,
  sessionStateSchema,
} from '../../domain/listen/exchange.ts';
import { quoted } from '../../domain/terminal-text.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { REPORT_MS } from '../../domain/wire/reports.ts';
import { makeSessionsFolder } from './agent-lock.ts';

const CLIENT = fileURLToPath(new URL('hook.cjs', import.meta.url));
/** The path of a socket has at most 103 bytes on macOS, and our part of it takes 28. */
const fitsSocket = (parent: string): boolean => Buffer.byteLength(parent) <= 75;

const hookSchema = z.object({
  kind: z.literal('hook'),
  event: z.string(),
  conversation: z.string(),
  /** Only Claude Code names it. */
  turn: z.string().optional(),
  isSubagent: z.boolean(),
  prompt: z.string().optional(),
});
export type HookCall = z.infer<typeof hookSchema>;

/** `monitor`: Claude Code's, which stays connected. `tools`: our MCP server has given the application its tools. */
const callSchema = z.union([
  hookSchema,
  serverNewsSchema.extend({ kind: z.literal('exchange') }),
  z.object({ kind: z.enum(['monitor', 'tools']), holder: z.string().optional() }),
]);
export type Call = z.infer<typeof callSchema>;

export interface HookSocket {
  readonly folder: string;
  /** False once a file that the hooks need is gone. */
  isWhole(): boolean;
  close(): void;
}

/** Has to end the caller's connection, or keep it. */
type Answer = (call: Call, caller: Socket) => void;

/** Prefers plane3's home, because systems sweep old temporary files: macOS after three days. */
export async function openHookSocket(answer: Answer): Promise<HookSocket> {
  try {
    const home = makeSessionsFolder();
    // The owner of that folder could replace our script.
    if (fitsSocket(home) && statSync(home).uid === process.getuid?.()) return await openBelow(home, answer);
  } catch {
    // The home is read-only, or its file system has no sockets.
  }
  const temporary = resolve(tmpdir());
  return openBelow(fitsSocket(temporary) ? temporary : '/tmp', answer);
}

async function openBelow(parent: string, answer: Answer): Promise<HookSocket> {
  const folder = mkdtempSync(join(parent, 'cotal-session-'));
  const [path, script] = [join(folder, 'socket'), join(folder, 'hook')];
  const callers = new Set<Socket>();
  const server = createServer((caller) => {
    callers.add(caller);
    caller.on('close', () => callers.delete(caller));
    caller.on('error', () => {});
    // `readline` would also end a line at U+2028 or U+2029, which JSON allows in a string.
    let line = '';
    caller.setEncoding('utf8').on('data', function collect(text: string) {
      line += text;
      if (!text.includes('\n')) return;
      caller.off('data', collect);
      const call = shaped(callSchema, readJson(Buffer.from(line)));
      if (call === undefined) caller.end();
      else answer(call, caller);
    });
  });
  const close = (): void => {
    server.close();
    for (const caller of callers) caller.destroy();
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    writeFileSync(script, `exec ${[process.execPath, CLIENT, path].map(quoted).join(' ')} "$@"\n`);
    await once(server.listen(path), 'listening');
  } catch (error) {
    close();
    throw error;
  }
  return { folder, isWhole: () => existsSync(path) && existsSync(script), close };
}

/** For the `cotal mcp` of a session. Undefined if the session does not answer. */
export async function exchangeWith(
  { COTAL_SESSION: folder = '' }: NodeJS.ProcessEnv,
  news: ServerNews,
): Promise<SessionState | undefined> {
  const call: Call = { kind: 'exchange', ...news };
  const socket = connect({ path: join(folder, 'socket'), timeout: REPORT_MS.busy.lasts });
  socket.on('timeout', () => socket.destroy()).write(`${JSON.stringify(call)}\n`);
  return shaped(sessionStateSchema, await json(socket).catch(() => undefined));
}

/** For `cotal mcp`: tells its session, if it has one, that the application has asked for the tools and got them. */
export function reportTools({ COTAL_SESSION: folder }: NodeJS.ProcessEnv, holder?: string): void {
  if (!folder) return;
  const call: Call = { kind: 'tools', holder };
  connect(join(folder, 'socket'))
    .on('error', () => {})
    .end(`${JSON.stringify(call)}\n`);
}
