import { railsMachine } from '../../machines/daemon/rails.machine.ts';
import { listen } from '../bind-effects.ts';
import { serveRails } from '../requests/requests.ts';
import type { DeliveryServices } from './period.ts';

export function bindRails({ period, journal }: DeliveryServices) {
  return railsMachine.provide({
    actors: {
      serveRails: listen((tell) =>
        serveRails(period().requests, {
          bound: () => tell({ type: 'rails.bound' }),
          lost: (why) => tell({ type: 'rails.lost', why }),
        }),
      ),
    },
    actions: { tellLost: (_, facts) => journal.tell('rails.lost', facts) },
  });
}
