/**
 * attach: manages the holder that serves one session, from issuing its credential to the proof that it is gone.
 *
 *   AT1  a session is attached only after the holder's row was written; a session that has a holder gets no second one
 *   AT2  the row is removed only after the holder was revoked and an answer proved that it is gone
 *   AT3  if a session ends while its holder is being issued, that holder is ended too
 *   AT4  a holder that is not proved gone keeps its row, and the next registration deals with it
 *   AT5  if it is unknown whether the holder's row was stored, the holder is ended like an attached one, so that it
 *        cannot block the session
 */
import { assign, setup } from 'xstate';
import { type EvictionJudgement, readEviction } from '../../domain/manager/eviction.ts';
import type { RailWaitBounds } from '../../domain/manager/manager-numbers.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect, traced } from '../effects.ts';
import type { StoreTrouble } from './family.machine.ts';
import { type RailWaitOutcome, railWaitMachine } from './rail-wait.machine.ts';

export interface Holder {
  readonly session: string;
  readonly principal: string;
  readonly credentialId: string;
}
export type IssueFact =
  | { type: 'holder.issued'; principal: string; credentialId: string }
  | { type: 'session.taken'; principal: string }
  /** The credential was made but not handed out; it is unknown whether its row was stored. */
  | { type: 'holder.doubtful'; principal: string; credentialId: string; reason: string }
  | StoreTrouble;
export type RevokeHolderFact = { type: 'holder.revoked' } | StoreTrouble;
export type RemoveHolderFact = { type: 'holder.removed' } | StoreTrouble;

/**
 * How a session, a named temporary credential from `attach()`, has ended. `ended` is the normal end. `taken` means that
 * a session of that name already existed. `kept` means that the session's record stays in the store, because its
 * connections are not verified as closed, or because revoking its credential or removing the record has failed.
 */
export interface AttachOutcome {
  readonly type: 'attach.ended';
  readonly end: 'ended' | 'taken' | 'kept' | 'failed';
  readonly reason: string;
}

export interface AttachInput {
  readonly session: string;
  readonly rail: string;
  readonly wait: RailWaitBounds;
}
export interface AttachContext extends AttachInput {
  readonly principal: string;
  readonly credentialId: string;
  readonly end: AttachOutcome['end'];
  readonly reason: string;
}

const attach = setup({
  types: {
    context: {} as AttachContext,
    events: {} as
      | IssueFact
      | RevokeHolderFact
      | RemoveHolderFact
      | RailWaitOutcome
      | EffectFailed
      | { type: 'session.ended' },
    input: {} as AttachInput,
    output: {} as AttachOutcome,
  },
  actors: {
    issueHolder: promiseEffect<IssueFact, { session: string }>('issueHolder'),
    revokeHolder: promiseEffect<RevokeHolderFact, Holder>('revokeHolder'),
    railWait: railWaitMachine,
    removeHolder: promiseEffect<RemoveHolderFact, Holder>('removeHolder'),
  },
  actions: {
    keepHolder: assign((_, of: { principal: string; credentialId: string }) => ({
      principal: of.principal,
      credentialId: of.credentialId,
    })),
    keepEnd: assign((_, of: { end: AttachOutcome['end']; reason: string }) => of),
  },
  guards: {
    isGone: ({ context }, { data }: { data: unknown }) => judged(context, data).why === undefined,
  },
  delays: { askAgain: 500 },
});

const judged = ({ principal }: { principal: string }, data: unknown): EvictionJudgement =>
  readEviction([principal], data);
type At = { context: AttachContext };
const holder = ({ context: { session, principal, credentialId } }: At): Holder => ({
  session,
  principal,
  credentialId,
});
const ending = <E>(target: string, end: AttachOutcome['end'], reason: (event: E, context: AttachContext) => string) =>
  ({
    target: `#attach.${target}`,
    actions: {
      type: 'keepEnd',
      params: ({ event, context }: At & { event: E }) => ({ end, reason: reason(event, context) }),
    },
  }) as const;
const because = ({ reason }: { reason: string }): string => reason;
/** The session was meant to end: this is the outcome once its holder is gone. */
const wanted = { type: 'keepEnd', params: { end: 'ended', reason: '' } } as const;
const said = ({ message }: { message: string }): string => message;
const surprise = ({ effect, message }: EffectFailed): string => `${effect} failed: ${message}`;

/** The state machine that `attach()` runs, without implementations of its effects. */
export const attachMachine = attach.createMachine({
  id: 'attach',
  context: ({ input }) => ({ ...input, principal: '', credentialId: '', end: 'failed', reason: 'it has not ended' }),
  initial: 'Issuing',
  output: ({ context: { end, reason } }) => ({ type: 'attach.ended', end, reason }),
  on: { ...ignoreLateErrors },
  states: {
    Issuing: {
      invoke: effect(
        'issueHolder',
        traced(({ context: { session } }) => ({ session })),
      ),
      initial: 'Wanted',
      states: {
        Wanted: {
          description: 'The session goes on.',
          on: {
            'holder.issued': {
              target: '#attach.Attached',
              actions: { type: 'keepHolder', params: fact },
            },
            'session.ended': 'Unwanted',
          },
        },
        Unwanted: {
          description: 'The session has ended: what is issued is revoked.',
          on: {
            'holder.issued': { target: '#attach.Ending', actions: [{ type: 'keepHolder', params: fact }, wanted] },
          },
        },
      },
      on: {
        'holder.doubtful': {
          target: 'Ending',
          actions: [
            { type: 'keepHolder', params: fact },
            { type: 'keepEnd', params: ({ event: { reason } }) => ({ end: 'failed' as const, reason }) },
          ],
        },
        'session.taken': ending('Refused', 'taken', ({ principal }) => `${principal} holds this session already`),
        'store.unanswered': ending('Refused', 'failed', () => 'the store did not answer'),
        'store.refused': ending('Refused', 'failed', because),
        'effect.failed': ending('Refused', 'failed', surprise),
      },
    },
    Attached: { tags: 'serving', on: { 'session.ended': { target: 'Ending', actions: wanted } } },
    Ending: {
      description: 'The outcome was stored before; it is reported once the holder is gone.',
      initial: 'Revoking',
      on: {
        'store.unanswered': '.Resting',
        'store.refused': ending('Kept', 'kept', because),
        'effect.failed': ending('Kept', 'kept', surprise),
      },
      states: {
        Revoking: {
          invoke: effect('revokeHolder', traced(holder)),
          on: { 'holder.revoked': 'Evicting' },
        },
        Resting: { after: { askAgain: 'Revoking' } },
        Evicting: {
          invoke: effect('railWait', ({ context: { wait, rail, principal } }) => ({
            ...wait,
            rail,
            op: 'evictPrincipals',
            args: { principals: [principal] },
          })),
          on: {
            'wait.answered': [
              { guard: { type: 'isGone', params: fact }, target: 'Removing' },
              ending('Kept', 'kept', ({ data }, context) => judged(context, data).why ?? ''),
            ],
            'wait.refused': ending('Kept', 'kept', said),
            'wait.unreadable': ending('Kept', 'kept', said),
            'wait.denied': ending('Kept', 'kept', said),
            'wait.silent': ending('Kept', 'kept', said),
            'wait.failed': ending('Kept', 'kept', said),
          },
        },
        Removing: {
          invoke: effect('removeHolder', holder),
          on: { 'holder.removed': '#attach.Ended' },
        },
      },
    },
    Ended: { type: 'final' },
    Refused: { type: 'final' },
    Kept: { description: 'The holder is not proved gone, so its row stays.', type: 'final' },
  },
});
