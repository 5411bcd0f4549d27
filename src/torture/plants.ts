/** Deliberately faulty daemons and clients, which the checker must detect. Each is a module that is loaded first. */
import { ownFile } from './child.ts';

export const plants = [
  'forgets-the-fence',
  'acks-before-confirm',
  'acks-before-stored',
  'ignores-the-leave',
  'surfaces-live-first',
  'deaf-after-reconnect',
  'purges-past-waiting',
] as const;
export type Plant = (typeof plants)[number];

export const isPlant = (name: string): name is Plant => (plants as readonly string[]).includes(name);
export const plantFile = (plant: Plant): string => ownFile(`./planted/${plant}`);
