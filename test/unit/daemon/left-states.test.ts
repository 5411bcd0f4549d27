/** What a state leaves behind when it is left: nothing. On XState itself, bound the way that every machine of ours is. */
import { describe, expect, it } from 'vitest';
import { createActor, setup } from 'xstate';
import { catalogue } from '../../../src/machines/catalogue.ts';
import { ask, listen } from '../../../src/services/bind-effects.ts';
import { samplesFor } from '../../support/paths/catalogue.ts';
import { explore } from '../../support/paths/graph.ts';
import { until } from '../../support/until.ts';

type News = { type: 'news.heard' } | { type: 'asked.again' };

describe('leaving a state of an XState machine', () => {
  it('a listener that a state invoked is stopped when another actor’s failure makes the machine leave that state', async () => {
    let tell: (fact: News) => void = () => {};
    let stopped = 0;
    const machine = setup({
      types: { events: {} as News },
      actors: {
        register: ask<News, undefined>(() => Promise.reject(new Error('refused'))),
        socket: listen<News, undefined>((heard) => {
          tell = heard;
          return {
            stop: async () => {
              stopped += 1;
            },
          };
        }),
      },
    }).createMachine({
      initial: 'Registering',
      states: {
        Registering: {
          invoke: [
            { id: 'socket', src: 'socket' },
            { id: 'register', src: 'register', onError: 'Refused' },
          ],
        },
        Refused: { on: { 'news.heard': 'Wrong' } },
        Wrong: {},
      },
    });
    const actor = createActor(machine).start();
    await until(() => actor.getSnapshot().value === 'Refused', 'it is not refused');
    expect(stopped).toBe(1);
    tell({ type: 'news.heard' });
    expect(actor.getSnapshot().value).toBe('Refused');
    actor.stop();
  });

  it('re-entering a state stops its invoked actor before a new one starts under the same system id', () => {
    const order: string[] = [];
    let count = 0;
    const machine = setup({
      types: { events: {} as News },
      actors: {
        connection: listen<News, undefined>(() => {
          const mine = ++count;
          order.push(`open ${mine}`);
          return {
            stop: async () => {
              order.push(`close ${mine}`);
            },
          };
        }),
      },
    }).createMachine({
      initial: 'Connected',
      states: {
        Connected: {
          invoke: { id: 'connection', systemId: 'connection', src: 'connection' },
          on: { 'asked.again': { target: 'Connected', reenter: true } },
        },
      },
    });
    const actor = createActor(machine).start();
    const first = actor.system.get('connection');
    actor.send({ type: 'asked.again' });
    expect(order).toEqual(['open 1', 'close 1', 'open 2']);
    expect(actor.getSnapshot().status).toBe('active');
    expect(actor.system.get('connection')).toBeDefined();
    expect(actor.system.get('connection')).not.toBe(first);
    actor.stop();
    expect(order.at(-1)).toBe('close 2');
  });
});

describe('the path explorer', () => {
  it('the path tests’ explorer sends a state machine only the sample events that are listed for it', async () => {
    const entry = catalogue.find(({ name }) => name === 'broker-watch');
    const samples = entry === undefined ? undefined : await samplesFor(entry);
    if (entry === undefined || samples === undefined) throw new Error('broker-watch has no samples');
    const { edges, sampleEvents } = explore(entry.machine, samples);
    const given = new Set(sampleEvents.map(({ event }) => event));
    expect(edges.length).toBeGreaterThan(0);
    for (const { sample } of edges) expect(given.has(sample.event), sample.label).toBe(true);
  });
});
