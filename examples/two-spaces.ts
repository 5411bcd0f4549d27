/**
 * The daemons of two spaces as actors of your own XState system, until Ctrl-C. Each reads its credentials from a folder of
 * its own, so this process has no signing key. If one ends, the other goes on.
 *
 *   node --conditions=plane3-source examples/two-spaces.ts <space> <url> <folder> <space> <url> <folder>
 */
import { existsSync, readFileSync } from 'node:fs';
import { bindDaemon, type DaemonLogic, type Ended, openJournal, type SecretStore } from 'plane3';
import { createActor, sendTo, setup } from 'xstate';

const journal = openJournal({ process: 'delivery', level: 'warn' });
const say = (line: string): void => void process.stdout.write(`${line}\n`);

function daemonOf([space, server, folder]: string[]): DaemonLogic {
  if (!space || !server || !folder) throw new Error('give a space, its broker and its folder of credentials, twice');
  const store: SecretStore = {
    identity: () => ({ kind: 'injected', coordinate: folder }),
    read: async (name) => {
      const path = `${folder}/${name}.creds`;
      return existsSync(path) ? readFileSync(path, 'utf8') : undefined;
    },
  };
  return bindDaemon({ space, server, store, journal, standby: true });
}

const app = setup({
  types: { events: {} as { type: 'stop.requested'; signal: string } },
  actors: { first: daemonOf(process.argv.slice(2, 5)), second: daemonOf(process.argv.slice(5)) },
  actions: {
    tellEnd: (_, { id, end, message, code }: Ended & { id: string }) => {
      say(`${id} has ended: ${end}, ${message}`);
      process.exitCode ||= code;
    },
  },
});

const region = (id: 'first' | 'second') =>
  app.createStateConfig({
    initial: 'Running',
    states: {
      Running: {
        invoke: {
          id,
          src: id,
          onDone: {
            target: 'Ended',
            actions: {
              type: 'tellEnd',
              params: ({ event }: { event: { output: Ended } }) => ({ id, ...event.output }),
            },
          },
        },
        on: { 'stop.requested': { actions: sendTo(id, ({ event }) => event) } },
      },
      Ended: { type: 'final' },
    },
  });

const machine = app.createMachine({ type: 'parallel', states: { first: region('first'), second: region('second') } });
const actor = createActor(machine).start();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => actor.send({ type: 'stop.requested', signal }));
for (const [id, daemon] of Object.entries(actor.getSnapshot().children)) {
  daemon
    ?.select((now) => now.hasTag('serving'))
    .subscribe((serves) => say(`${id} ${serves ? 'serves' : 'does not serve'}`));
}
