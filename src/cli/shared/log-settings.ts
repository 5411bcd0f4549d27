/** The settings of the log. An empty variable counts as unset, because that is what a template leaves. */
import type { JournalOptions } from '../../services/log.ts';
import { oneOf } from './flags.ts';

const setting = <const Word extends string>(name: string, words: readonly Word[], usual: Word): Word =>
  oneOf(name, words)(process.env[name]?.trim() || usual);

/** @throws Plane3Error `flag.word` */
export const logLevel = (): NonNullable<JournalOptions['level']> =>
  setting('COTAL_LOG_LEVEL', ['debug', 'info', 'warn', 'error', 'silent'], 'silent');

/** @throws Plane3Error `flag.word` */
export const logFormat = (): 'text' | 'json' => setting('COTAL_LOG_FORMAT', ['text', 'json'], 'text');

/** The commands whose output is a log, each with its `process` in records. */
export const SERVICES: ReadonlyMap<string, string> = new Map([
  ['up', 'up'],
  ['deliver', 'delivery'],
  ['manager', 'manager'],
  ['work', 'worker'],
  ['provider', 'provider'],
  ['hosted serve', 'hosted'],
]);
