/** Whether a session's application can be woken, for those who ask its agent, and why not, for its user. */
import { terminalLine } from '../../domain/terminal-text.ts';
import type { SessionSnapshot } from '../../machines/session/session.machine.ts';

const CAUSES = [
  [
    'no-monitor',
    'Claude Code started no monitor. It starts none with -p, with the setting disableAllHooks, or before version 2.1.105',
  ],
  ['no-tools', 'Claude Code did not load the MCP server plane3; its command /mcp says why'],
  ['monitor-stopped', 'its monitor "plane3 posts" was stopped; a new session starts it again'],
  ['no-prompt', 'Codex reported no prompt. It has to get one, and to trust our hooks'],
] as const;

export const canWake = (session: SessionSnapshot): boolean =>
  session.hasTag('reachable') && !session.hasTag('doubted') && !session.context.isFailing;

/** A line for the end of a session. Undefined if nothing is wrong, as for an application that is never woken. */
export function wakingFault(session: SessionSnapshot, queueFailure: string): string | undefined {
  const cause = session.context.isFailing
    ? `"codex queue", which needs Codex 0.149.0 or later, failed: ${terminalLine(queueFailure)}`
    : CAUSES.find(([tag]) => session.hasTag(tag))?.[1];
  return cause && `! this session could not be woken: ${cause}`;
}
