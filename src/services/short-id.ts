import { hash } from 'node:crypto';

/**
 * Senders choose ids of any length. A long one is replaced by its digest, which is longer than any id that is kept. An id with an
 * unpaired surrogate is hashed as UTF-16, because UTF-8 would make all those alike.
 */
export const shortId = (id: string): string =>
  id.length > 42 ? hash('sha256', id.isWellFormed() ? id : Buffer.from(id, 'utf16le'), 'base64url') : id;
