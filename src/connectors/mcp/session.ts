import { agentNamed, nameOf } from '../../domain/client/agent-names.ts';
import type { SentJob, ServerNews, SessionState } from '../../domain/listen/exchange.ts';

/** The `cotal session` whose application has started this server. Such a server always has `--confirm explicit`. */
export interface Session {
  /** Of its agent. */
  readonly name: string;
  /** Whether a post can ever start a turn while the application is idle. */
  readonly isWoken: boolean;
  /** Undefined if the session does not answer. */
  exchange(news: ServerNews): Promise<SessionState | undefined>;
}

/** @throws Plane3Error `name.token`, `name.principal`. */
export const sentJob = (to: string, id: string): SentJob => ({ id, to: nameOf(agentNamed(to)) });
