/** A chart is drawn from the unbound machine. With the default settings, its binding has to run the times that it shows. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { numbers } from '../../src/domain/daemon/numbers.ts';
import { managerNumbers } from '../../src/domain/manager/manager-numbers.ts';
import { readLinkNumbers } from '../../src/domain/provider/link-numbers.ts';
import { bindHost } from '../../src/embedding/bind-host.ts';
import { bindLauncher } from '../../src/launcher/bind-launcher.ts';
import { childServices } from '../../src/launcher/children.ts';
import { catalogue } from '../../src/machines/catalogue.ts';
import { providedDelay } from '../../src/machines/effects.ts';
import { bindAttach } from '../../src/manager/bind-attach.ts';
import { bindFamily } from '../../src/manager/bind-family.ts';
import { bindGateRepair, bindRegistration } from '../../src/manager/bind-gate.ts';
import { bindRetirement } from '../../src/manager/bind-retirement.ts';
import { bindLink } from '../../src/provider/link/bind-link.ts';
import { bindCredential } from '../../src/services/daemon/bind-credential.ts';
import { bindSystem } from '../../src/services/daemon/bind-daemon.ts';
import { bindLease } from '../../src/services/daemon/bind-lease.ts';
import { bindReader } from '../../src/services/reader/bind-reader.ts';
import { bindTimerWriter } from '../../src/services/timers/bind-timers.ts';
import { filesWith } from '../support/scan.ts';

const daemon = { numbers, steps: {}, lease: { numbers }, credential: { numbers } };
const manager = { numbers: managerNumbers };

/** By file, the machines as it binds them. No effect runs, so the services have little more than their numbers. */
const bound = {
  'embedding/bind-host.ts': () => [bindHost({ daemon: true, env: {} })],
  'launcher/bind-launcher.ts': () => [
    bindLauncher({ numbers, stop: { numbers }, children: childServices({ numbers }) }),
  ],
  'manager/bind-attach.ts': () => [bindAttach(manager)],
  'manager/bind-family.ts': () => [bindFamily(manager)],
  'manager/bind-gate.ts': () => [bindRegistration(manager), bindGateRepair(manager)],
  'manager/bind-retirement.ts': () => [bindRetirement(manager)],
  'provider/link/bind-link.ts': () => [bindLink({ numbers: readLinkNumbers({}), node: { provider: {} } })],
  'services/daemon/bind-credential.ts': () => [bindCredential(daemon)],
  'services/daemon/bind-daemon.ts': () => [bindSystem(daemon)],
  'services/daemon/bind-lease.ts': () => [bindLease(daemon), bindLease({ numbers: { ...numbers, ...managerNumbers } })],
  'services/reader/bind-reader.ts': () => [bindReader(daemon)],
  'services/timers/bind-timers.ts': () => [bindTimerWriter(daemon)],
};

/** These bind their machine in the middle of other work, or with a time that their caller chooses. */
const unchecked = {
  'cli/posts/history-follow.ts': 'history-follow',
  'client/agent-connection.ts': 'connection',
  'client/posting/bind-posting.ts': 'room-wait',
  'launcher/cluster/replace.ts': 'replacement',
  'manager/process.ts': 'manager',
  'provider/link/bridge.ts': 'bridge-rounds',
  'services/daemon/bind-name-wait.ts': 'name-wait',
};

const source = (file: string) => readFileSync(`src/${file}`, 'utf8');
const drawnDelays = (id: string) => catalogue.find(({ machine }) => machine.id === id).machine.implementations.delays;

const withChildren = (machine) => [
  machine,
  ...Object.values(machine.implementations.actors).flatMap((child) => ('root' in child ? withChildren(child) : [])),
];

/** A back-off is compared over enough failures to reach its limit. */
const timesOf = (delay) =>
  typeof delay === 'number'
    ? delay
    : Array.from({ length: 12 }, (_, n) => delay({ context: { failures: n, nameless: n } }));

it('every file that replaces a delay is listed here', () => {
  const files = filesWith(/\bdelays: /, 'src/**/*.ts').map((file) => file.slice('src/'.length));
  const replacing = files.filter((file) => !file.startsWith('machines/'));
  expect(replacing.sort()).toEqual(Object.keys({ ...bound, ...unchecked }).sort());
});

it.each(Object.entries(bound))('%s runs the times that its charts show', (_, bind) => {
  for (const { id, implementations } of bind().flatMap(withChildren)) {
    for (const [name, drawn] of Object.entries(drawnDelays(id))) {
      const runs = implementations.delays[name];
      if (drawn === providedDelay) expect.soft(runs, `${id}: ${name}`).not.toBe(providedDelay);
      else if (runs !== drawn) expect.soft(timesOf(runs), `${id}: ${name}`).toEqual(timesOf(drawn));
    }
  }
});

it.each(Object.entries(unchecked))('%s replaces just the delays that the chart %s shows without a time', (file, id) => {
  const [, fields] = /\bdelays: \{(.*)\},$/m.exec(source(file));
  const provided = Object.entries(drawnDelays(id)).filter(([, drawn]) => drawn === providedDelay);
  expect(fields.match(/\w+(?=:)/g)).toEqual(provided.map(([name]) => name));
});
