import type { Statement, Value } from '../../../src/provider/storage/port.ts';

/** Builds a statement from its text with `?` placeholders and their values in order. */
export const sql = (text: string, ...params: readonly Value[]): Statement => ({ sql: text, params });
