/** The options of `cotal up` that bound the store. */
import type { Command } from 'commander';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { MIB, readSize, sizeText } from '../../domain/sizes.ts';
import type { StoreLimits } from '../../domain/storage/room.ts';
import { readDuration } from '../../domain/times.ts';

export interface StoreFlags {
  readonly maxStore?: number;
  readonly reserve?: number;
  readonly retain?: number;
}

const isOff = (text: string): boolean => /^(off|none|0)$/i.test(text.trim());

const size =
  (name: string) =>
  (text: string): number => {
    if (isOff(text)) return 0;
    const bytes = readSize(text);
    if (bytes >= MIB && Number.isSafeInteger(bytes)) return bytes;
    throw new Plane3Error('number.size', { name, input: text, least: sizeText(MIB) });
  };

/** A bare number is refused: taking 30 for seconds would delete the history. So is `6M`, which may mean months. */
function retain(text: string): number {
  if (isOff(text)) return 0;
  const ms = /\dM\b/.test(text) ? Number.NaN : readDuration(text.trim().toLowerCase());
  if (ms >= 1_000 && ms <= Date.now()) return ms;
  throw new Plane3Error('number.retain', { input: text });
}

export const addStoreFlags = (command: Command): Command =>
  command
    .option(
      '--max-store <size>',
      'refuse posts before the space stores more than this, such as 20G (first start: off)',
      size('--max-store'),
    )
    .option(
      '--reserve <size>',
      "refuse posts before less than this is free on the broker's disk (first start: a tenth of it, at most 1 GiB)",
      size('--reserve'),
    )
    .option(
      '--retain <duration>',
      'remove posts from the history after this time, such as 30d; pending posts stay (first start: off)',
      retain,
    );

export const storeLimitsOf = ({ maxStore, reserve, retain: retainMs }: StoreFlags): StoreLimits => ({
  ...(maxStore === undefined ? {} : { maxStore }),
  ...(reserve === undefined ? {} : { reserve }),
  ...(retainMs === undefined ? {} : { retainMs }),
});
