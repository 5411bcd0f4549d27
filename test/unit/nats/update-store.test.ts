import { TimeoutError } from '@nats-io/nats-core';
import { expect, it } from 'vitest';
import { updateStore } from '../../../src/services/nats/streams/provision.ts';

it('an update of the store goes on if presence does not answer, and fails if another stream does not', async () => {
  const names = ['KV_cotal_presence_main', 'CHAT_main'];
  const updatedWithout = async (silent) => {
    const updated = [];
    const streams = {
      info: async () => ({ config: {} }),
      update: async (name) => (name === silent ? Promise.reject(new TimeoutError()) : updated.push(name)),
    };
    const outdated = names.map((name) => ({ of: `stream ${name}`, field: 'allow_atomic', have: true, wanted: false }));
    return [(await updateStore({ streams }, outdated)).kind, ...updated];
  };
  expect(await updatedWithout(names[0])).toEqual(['ready', names[1]]);
  expect(await updatedWithout(names[1])).toEqual(['failed', names[0]]);
});
