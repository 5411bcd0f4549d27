/** A manager that serves in this process, and an operator's requests on its rail. */
import { nuid } from '@nats-io/nats-core';
import { managerSubject, replyPrefix } from '../../../src/domain/wire/subjects.ts';
import { runsOf } from '../../../src/embedding/bind-host.ts';
import { type ManagerOptions, openManager } from '../../../src/embedding/open-manager.ts';
import { TestJournal } from '../delivery/daemon.ts';
import type { Mesh } from '../mesh.ts';
import { until } from '../until.ts';

const PATIENT = 60_000;

export async function servingManager(mesh: Mesh, options: Partial<ManagerOptions> = {}) {
  const { root, space, url } = mesh;
  const journal = new TestJournal();
  const manager = await openManager({
    root,
    space,
    url,
    journal,
    env: {},
    signals: false,
    restarts: false,
    ...options,
  });
  const ended = manager.run();
  const operator = await mesh.connect('operator');
  const state = () => JSON.stringify([manager.actor.getSnapshot().value, journal.told.slice(-5)]);
  await until(() => manager.actor.getSnapshot().context.serving.includes('manager'), state, PATIENT);
  const subject = managerSubject(space, 'local.operator');
  return {
    actor: runsOf(manager.actor).manager.actor,
    journal,
    /** The data of the reply, or its error. */
    ask: async (op: string, args: object = {}) => {
      const to = { timeout: PATIENT, noMux: true, reply: `${replyPrefix(subject)}${nuid.next()}` };
      const reply = await operator.request(subject, JSON.stringify({ op, args }), to);
      const { data, error } = reply.json<{ data?: Record<string, unknown>; error?: Record<string, unknown> }>();
      return data ?? error ?? {};
    },
    stop: () => {
      manager.stop('SIGTERM');
      return ended;
    },
  };
}
