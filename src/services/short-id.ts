import { hash } from 'node:crypto';

/** Senders choose ids of any length. A long one is replaced by its digest, which is longer than any id that is kept. */
export const shortId = (id: string): string => (id.length > 42 ? hash('sha256', id, 'base64url') : id);
