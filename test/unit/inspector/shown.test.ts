import { describe, expect, it } from 'vitest';
import { shownFields } from '../../../src/domain/inspector/fields.ts';
import {
  HIDDEN,
  shownEvent,
  shownId,
  shownName,
  shownObject,
  shownText,
  whole,
} from '../../../src/domain/inspector/show.ts';
import { judgeAgent } from '../../../src/domain/verdict.ts';
import { membersOf } from '../../../src/inspector/overview.ts';
import { plantedSecrets } from '../../support/secrets.ts';

/** A value with the secret in every place: field, list, nested field, map key, map value, error, event type. */
function placesFor(field: string, secret: string): unknown[] {
  // A sentence for the operator is trusted to have no body in it but a quoted one; it is the same that the log has.
  const isSentence = shownFields[field] === 'text' && secret.startsWith('PLANTED');
  const planted = isSentence ? `it quotes "${secret}"` : secret;
  return [
    { [field]: planted },
    { [field]: [planted, { [field]: planted }] },
    { [field]: { [field]: { [field]: planted } } },
    { [field]: { [secret]: planted } },
    { [field]: new Error(`it is ${planted}`) },
    { [field]: `it quotes "${secret}" and 'more ${secret}'` },
    { [secret]: secret },
    { output: secret, input: secret },
    { output: { type: 'a.b', [field]: planted } },
  ];
}

describe('redaction', () => {
  it.each(plantedSecrets)('the inspector never shows a secret planted in any field: $name', ({ secret }) => {
    for (const field of Object.keys(shownFields)) {
      for (const value of placesFor(field, secret)) {
        for (const shown of [
          shownObject(value as object),
          shownObject(value as object, whole),
          shownEvent({ type: `xstate.done.actor.${secret}`, ...(value as object) }),
        ]) {
          expect(JSON.stringify(shown), `${field}: ${JSON.stringify(value)}`).not.toContain(secret);
        }
      }
    }
  });

  it('the inspector hides an unlisted field and shows how many fields are hidden', () => {
    expect(shownObject({ member: 'local.alice.uid', novel: 'x', body: 'y' })).toEqual({
      member: 'local.alice.uid',
      [HIDDEN]: 2,
    });
  });

  it('the inspector hides an invoked actor’s output when it is a plain string, which could be a secret', () => {
    expect(shownEvent({ type: 'xstate.done.actor.read', output: 'hunter2' } as never)).toEqual({
      type: 'xstate.done.actor.read',
      [HIDDEN]: 1,
    });
  });

  it('the inspector truncates large values and marks the truncation', () => {
    const shown = shownObject({
      members: Array.from({ length: 1_000 }, (_, n) => `m${n}`),
      lanes: Object.fromEntries(Array.from({ length: 1_000 }, (_, n) => [`m${n}`, { id: `lane.${n}`, sent: n }])),
      message: 'x y '.repeat(10_000),
    });
    expect(JSON.stringify(shown).length).toBeLessThan(3_000);
    expect(JSON.stringify(shown)).toContain('…more');
  });

  it('the inspector shows identifiers unchanged', () => {
    for (const name of [
      'local.alice.abcdefghijklmnopqrstuvwxyz',
      'cotal.main.chat.local.alice.team.general',
      '$JS.API.STREAM.INFO.CHAT_main',
      'UDZ3ZBKFVYZQ2V2BWZ6V6F2V6QWZVQ4C5ZBKFVYZQ2V2BWZ6V6F2V6QW',
      'team.general/local.alice.abcdefghijklmnopqrstuvwxyz',
    ]) {
      expect(shownName(name)).toBe(name);
    }
  });

  it.each(['Zoë', 'Zoë'.normalize('NFD'), '李\u3000明', "o'brien", 'd’Arcy Smith', 'अनिल', 'علی\u200cرضا'])(
    'the inspector shows the agent %s in an actor’s id, but no secret beside it',
    (name) => {
      expect(shownId(`agent.${name}`)).toBe(`agent.${name}`);
      for (const { secret } of plantedSecrets) expect(shownId(`agent.${name} ${secret}`)).toBe('•••');
    },
  );

  it.each(['<b>Zoë</b>', 'Zoë\u202e', 'Zoë\u001b[2J', 'Zoë\u2028', '"Zoë"', 'ë'.repeat(300)])(
    'the inspector masks the id %j',
    (id) => expect(shownId(id)).toBe('•••'),
  );

  it('the commands of a verdict do not repeat a member’s name that is masked', async () => {
    const name = `at_live_${'0a'.repeat(16)}`;
    const row = { member: `local.${name}.${'a'.repeat(26)}`, pending: 1, readers: 0, directAgeMs: 1e6, channels: [] };
    const verdict = judgeAgent(row);
    expect(verdict.answerCommand).toContain(name);
    const shown = await membersOf({ ranking: async () => ({ kind: 'read', members: [{ ...row, verdict }] }) }, '');
    expect(shown.members).toHaveLength(1);
    expect(JSON.stringify(shown)).not.toContain(name);
  });

  it('redacting a value twice changes nothing, so that a recording can be compared with a replay', () => {
    for (const { secret } of plantedSecrets) {
      for (const value of placesFor('message', secret)) {
        const once = shownObject(value as object, whole);
        expect(shownObject(once, whole)).toEqual(once);
      }
      expect(shownText(shownText(`a ${secret} b`))).toBe(shownText(`a ${secret} b`));
    }
  });
});

describe('redaction by field name', () => {
  it('the inspector never shows the raw value of a field named like a secret or a message body', () => {
    const suspicious = Object.keys(shownFields).filter((field) =>
      /token|jwt|seed|secret|cred|proof|challenge|signature|body|payload|parts|data|password/i.test(field),
    );
    // Made of shown fields and nothing else is as good: whatever it has to hide is no such field.
    for (const field of suspicious) expect(['hidden', 'fields', 'verdict'], field).toContain(shownFields[field]);
  });

  it('the inspector shows which principal a daemon’s reply says was evicted, but hides the reply’s free text', () => {
    const result = { principal: 'local.bob', verifiedGone: true };
    const data = { results: [{ ...result, note: 'a text', name: 'a-name' }], message: 'a text', id: 'an-id' };
    expect(shownObject({ data }, whole)).toEqual({ data: { results: [result] } });
    expect(shownObject({ data: 'a body' }, whole)).toEqual({});
  });
});
