import { expect, it } from 'vitest';
import { digestOf } from '../../../src/domain/client/digest.ts';
import type { Message } from '../../../src/domain/wire/message.ts';
import { post } from '../../support/receiver.ts';

const texts = (...all: string[]): Partial<Message> => ({ parts: all.map((text) => ({ kind: 'text', text })) });

it('the digest by which the client detects duplicate posts changes with a post’s content, but not with its timestamp', () => {
  const changes: Partial<Message>[] = [
    ...[{}, { id: 'b' }, { replyTo: 'x' }, { contextId: 'x' }, { mentions: ['x'] }],
    ...[texts('a', 'x'), texts('ax'), texts('a', '')],
    ...[1, 2].map((data): Partial<Message> => ({ parts: [{ kind: 'data', data }] })),
    ...Array.from({ length: 100_000 }, (_, n) => texts(`build ${n} is green`)),
  ];
  expect(new Set(changes.map((change) => digestOf({ ...post('a'), ...change }))).size).toBe(changes.length);
  expect(digestOf({ ...post('a'), ts: 2 })).toBe(digestOf(post('a')));
});
