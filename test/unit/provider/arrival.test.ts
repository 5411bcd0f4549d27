import { describe, expect, it } from 'vitest';
import { judgeArrival } from '../../../src/domain/provider/arrival.ts';

const frameBytes = 1024 * 1024;
const judge = (data: unknown, bound = true) => judgeArrival({ data, bound, frameBytes });
const register = {
  v: 1,
  type: 'node.register',
  id: 'r1',
  name: 'n',
  node_id: 'node_1',
  provider: { name: 'broker', instance_id: 'i1' },
  capabilities: [{ name: 'relay:delivery-cursor-v1' }],
  max_agents: 10,
  tags: [],
  version: '6.3.0',
};
const heartbeat = { v: 1, type: 'node.heartbeat', active_agents: 0, handlers_live: true };

describe('WebSocket frames', () => {
  it.each([
    ['is binary', new Uint8Array(3)],
    ['is not JSON', '{'],
    ['is a JSON array', '[]'],
    ['is JSON null', 'null'],
    ['is a JSON number', '7'],
    ['has no type', '{"v":1}'],
    ['has a type that is not a string', '{"v":1,"type":5}'],
    ['has protocol version 2', JSON.stringify({ ...heartbeat, v: 2 })],
    ['has its protocol version as a string', JSON.stringify({ ...heartbeat, v: '1' })],
    ['is ten thousand open brackets', '['.repeat(10_000)],
  ])('the provider plane answers invalid_message to a frame that %s, before and after registration', (_, data) => {
    for (const bound of [true, false]) expect(judge(data, bound)).toMatchObject({ code: 'invalid_message' });
  });

  it('the provider plane refuses every frame but node.register on an unregistered socket', () => {
    for (const frame of [heartbeat, { v: 1, type: 'agent.register', x: null }, { v: 1, type: 'nonsense', id: 'q' }])
      expect(judge(JSON.stringify(frame), false)).toMatchObject({ code: 'provider_not_registered' });
    expect(judge(JSON.stringify(register), false)).toMatchObject({ outcome: 'accepted' });
  });

  it.each([
    ['an unknown key', { ...register, colour: 'red' }],
    ['a null provider', { ...register, provider: null }],
    ['a provider without instance_id', { ...register, provider: { name: 'broker' } }],
    ['a max_agents of 1e300', { ...register, max_agents: 1e300 }],
    ['a fractional max_agents', { ...register, max_agents: 1.5 }],
    ['a name of 129 bytes', { ...register, name: `${'ä'.repeat(64)}a` }],
    ['a control character in its name', { ...register, name: 'a\u0000b' }],
    ['a lone surrogate in its name', { ...register, name: '\ud800' }],
    ['an unknown type', { v: 1, type: 'toString', id: 'r1' }],
    ['a negative acknowledged sequence', { v: 1, type: 'delivery.ack', id: 'r1', agent: 'a', up_to_seq: -1 }],
    [
      'an acknowledged sequence beyond the safe integers',
      { v: 1, type: 'delivery.ack', id: 'r1', agent: 'a', up_to_seq: 2 ** 53 },
    ],
    [
      'both output and error in an action.result',
      { v: 1, type: 'action.result', id: 'r1', invocation_id: 'x', output: 1, error: 'e' },
    ],
    ['neither output nor error in an action.result', { v: 1, type: 'action.result', id: 'r1', invocation_id: 'x' }],
  ])('the provider plane refuses a frame with %s, and answers with the request’s id', (_, frame) => {
    expect(judge(JSON.stringify(frame))).toMatchObject({ outcome: 'refused', id: 'r1', code: 'invalid_message' });
  });

  it('the provider plane does not echo an invalid request id', () => {
    for (const id of [7, null, '', 'x'.repeat(129)])
      expect(judge(JSON.stringify({ v: 1, type: 'node.heartbeat', id }), false)).toMatchObject({ id: undefined });
  });

  it('the provider plane accepts null for resume_cursor and load, but not for machine_id', () => {
    expect(judge(JSON.stringify({ ...register, resume_cursor: null }))).toMatchObject({ outcome: 'accepted' });
    expect(judge(JSON.stringify({ ...heartbeat, load: null }))).toMatchObject({ outcome: 'accepted' });
    expect(judge(JSON.stringify({ ...register, machine_id: null }))).toMatchObject({ outcome: 'refused' });
  });

  it('the provider plane accepts a name of 128 bytes and an action result of null', () => {
    expect(judge(JSON.stringify({ ...register, name: 'ä'.repeat(64) }))).toMatchObject({ outcome: 'accepted' });
    const result = { v: 1, type: 'action.result', invocation_id: 'x', output: null };
    expect(judge(JSON.stringify(result))).toMatchObject({ outcome: 'accepted' });
  });

  it('the provider plane accepts a frame of exactly the size limit, and refuses one byte more', () => {
    const pad = (bytes: number) => `${JSON.stringify(heartbeat)}${' '.repeat(bytes)}`;
    const exact = frameBytes - JSON.stringify(heartbeat).length;
    expect(judge(pad(exact))).toMatchObject({ outcome: 'accepted' });
    expect(judge(pad(exact + 1))).toEqual({ outcome: 'too_big' });
    expect(judge('ä'.repeat(frameBytes / 2 + 1))).toEqual({ outcome: 'too_big' });
  });
});
