/**
 * history-follow: one `cotal history --follow`. It asks for what comes after the last post that it has seen, so an outage only
 * delays posts.
 *
 *   HF1  until the first posts are shown, every failure ends it
 *   HF2  it reads on at once while there are more posts, and otherwise after a pause
 *   HF3  it outlasts every outage, and connects anew, because the mesh may come back at another address
 *   HF4  a refusal ends it, unless it comes soon after an outage
 *   HF5  it says once that the mesh is away, and once that it is back
 *   HF6  a stop ends it at once
 */
import { setup } from 'xstate';
import { type EffectFailed, effect, ignoreLateErrors, promiseEffect, providedDelay } from '../effects.ts';

export type Trouble = { type: 'mesh.away' } | { type: 'mesh.refused' };
export type ReachFact = { type: 'mesh.reached' } | Trouble;
export type PageFact = { type: 'page.printed' } | { type: 'history.ended' } | Trouble;
export type HistoryFollowEvent = ReachFact | PageFact | { type: 'stop.requested' } | EffectFailed;

const follow = setup({
  types: { context: {} as Record<string, never>, events: {} as HistoryFollowEvent },
  actors: {
    /** Connects, and prints the posts that are there. */
    showHistory: promiseEffect<ReachFact, undefined>('showHistory'),
    printPage: promiseEffect<PageFact, undefined>('printPage'),
    /** Connects, and finds the last post that was seen. */
    findPlace: promiseEffect<ReachFact, undefined>('findPlace'),
  },
  actions: { tellAway: () => {}, tellBack: () => {} },
  // A grant revokes the old credential before it writes the new one, and a restore writes the workspace file by file.
  delays: { poll: providedDelay, settle: 15_000 },
});

export const historyFollowMachine = follow.createMachine({
  id: 'history-follow',
  context: {},
  initial: 'Running',
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      initial: 'Starting',
      on: { 'stop.requested': 'Stopped', 'mesh.refused': 'Failed', 'effect.failed': 'Failed' },
      states: {
        Starting: {
          invoke: effect('showHistory'),
          on: { 'mesh.reached': 'Following', 'mesh.away': '#history-follow.Failed' },
        },
        Following: {
          tags: 'serving',
          initial: 'Reading',
          on: { 'mesh.away': { target: 'Away', actions: 'tellAway' } },
          states: {
            Reading: {
              invoke: effect('printPage'),
              on: { 'page.printed': { target: 'Reading', reenter: true }, 'history.ended': 'Waiting' },
            },
            Waiting: { after: { poll: 'Reading' } },
          },
        },
        Away: {
          initial: 'Settling',
          on: { 'mesh.reached': { target: 'Following', actions: 'tellBack' }, 'mesh.away': '.Settling' },
          states: {
            Settling: {
              description: 'A refusal may still be a part of the outage.',
              initial: 'Pausing',
              after: { settle: 'LastTry' },
              on: { 'mesh.refused': '.Pausing' },
              states: { Pausing: { after: { poll: 'Trying' } }, Trying: { invoke: effect('findPlace') } },
            },
            LastTry: { invoke: { ...effect('findPlace'), id: 'findPlaceAgain' } },
          },
        },
      },
    },
    Stopped: { type: 'final' },
    Failed: { type: 'final' },
  },
});
