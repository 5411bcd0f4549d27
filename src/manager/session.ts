/** Follows an attach actor until its session has a credential, and gives the means to end the session. */
import type { ActorRefFrom } from 'xstate';
import type { AttachOutcome, attachMachine } from '../machines/manager/attach.machine.ts';
import type { Credential } from '../services/credential.ts';
import { credentialOf } from './bind-attach.ts';
import type { Cancellable } from './run.ts';

/** A session that `attach()` has created: a named, temporary credential. */
export interface Attached {
  readonly principal: string;
  readonly credential: Credential;
  /**
   * Ends the session: revokes its credential, verifies that nobody is connected with it, and removes the session's
   * record.
   */
  end(): Promise<AttachOutcome>;
}

const STOPPED: AttachOutcome = { type: 'attach.ended', end: 'failed', reason: 'the manager has stopped' };

export function sessionOf(
  actor: ActorRefFrom<typeof attachMachine>,
  { signal }: Cancellable = {},
): Promise<Attached | { refused: AttachOutcome }> {
  return new Promise((resolve, reject) => {
    const cancel = (): void => {
      actor.send({ type: 'session.ended' });
      reject(signal?.reason);
    };
    const end = (): Promise<AttachOutcome> => {
      actor.send({ type: 'session.ended' });
      return ended;
    };
    signal?.addEventListener('abort', cancel, { once: true });
    const ended = new Promise<AttachOutcome>((tell, fail) => {
      actor.subscribe({
        next: (snapshot) => {
          const credential = credentialOf(actor);
          if (!snapshot.matches('Attached') || credential === undefined) return;
          signal?.removeEventListener('abort', cancel);
          resolve({ principal: snapshot.context.principal, credential, end });
        },
        error: fail,
        complete: () => tell(actor.getSnapshot().output ?? STOPPED),
      });
    });
    ended.then((outcome) => resolve({ refused: outcome }), reject);
  });
}
