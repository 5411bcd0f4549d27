/** Which failed requests are worth repeating. */
import { type ErrorCode, errorCatalogue, Plane3Error } from './catalogue.ts';

/** States of the daemon or of the agent, which say nothing about the request. */
const STATES: readonly string[] = ['rail.unknown-op', 'rail.not-wired', 'rail.no-lifecycle', 'rail.several-lifecycles'];

/** Whether the same request may succeed later. Apart from its size, the broker refuses a post for the state of its store. */
export function mayPass(error: Plane3Error): boolean {
  if (error.is('post.refused')) return !/max_payload|bytes, more than the limit/.test(String(error.facts.reason));
  const code = (error.is('rail.refused') ? error.facts.code : error.code) as ErrorCode;
  return STATES.includes(code) || errorCatalogue[code]?.kind === 'retry';
}

/** For `catch`: gives this value if the request will never succeed, whoever sends it, and throws all other errors. */
export const lastingAs =
  <T>(value: T) =>
  (error: unknown): T => {
    if (!(error instanceof Plane3Error) || mayPass(error) || error.code === 'client.closed') throw error;
    return value;
  };
