/** Binds the door machine to the local port that it keeps open. */

import { addressText } from '../domain/servers.ts';
import { type DoorFact, doorMachine } from '../machines/inspector/door.machine.ts';
import { listen } from '../services/bind-effects.ts';
import type { Journal, Stoppable } from '../services/ports.ts';

export interface DoorServices {
  readonly journal: Journal;
  /** Name of the process in the log: delivery, up … */
  readonly process: string;
  /** What is served on the port. */
  readonly what: string;
  readonly host: string;
  open(port: number, tell: (fact: DoorFact) => void): Stoppable;
  /** Called with the actual port once it is open. */
  opened(port: number): void;
}

export function bindDoor({ journal, process, what, host, ...door }: DoorServices) {
  return doorMachine.provide({
    actors: { keepDoor: listen((tell, { port }) => door.open(port, tell)) },
    actions: {
      tellOpened: (_, { port }) => {
        door.opened(port);
        const advice = what === 'inspector' ? ` (open it with "cotal inspect ${process}")` : '';
        journal.tell('door.opened', { process, what, url: `http://${addressText({ host, port })}`, advice });
      },
      tellRefused: (_, { port, why }) => journal.tell('door.refused', { process, what, port, why }),
    },
  });
}
