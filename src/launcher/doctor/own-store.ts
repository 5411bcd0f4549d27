/** A daemon with a secret store of its own needs neither a process in this workspace nor its credential files. */
import { STANDING, whyEnding } from '../../domain/auth/credential-plan.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import { askRail, type RailAnswer } from '../../services/nats/rails/rail-client.ts';
import { credentialFact, LEAST_LEFT } from './expiry-facts.ts';
import { type Fact, fact, valueIn } from './fact.ts';
import { type Asking, brokerFor } from './outcomes-fact.ts';

type OwnStore = NonNullable<DataOf<'describeCredentials'>['own']>;
type Answer = RailAnswer<'describeCredentials'>;

/** Asks the daemon that serves whether it has such a store, and which credentials are in it. */
export function askOwnStore(asking: Asking): Promise<Answer> {
  const { space, principal } = asking;
  return askRail({ broker: brokerFor(asking), space, principal, op: 'describeCredentials', args: {} });
}

/** If the daemon has such a store, its credentials are checked in place of the workspace's daemon and files. */
export function withOwnStore(facts: readonly Fact[], answer: Answer): Fact[] {
  const own = answer.kind === 'answered' ? answer.data.own : undefined;
  const isUnknown = answer.kind === 'silent' && facts.some(({ name, ok }) => name === 'delivery.rail' && ok);
  const { standby, embedded } = valueIn<{ standby: true; embedded: true }>(facts, 'delivery.process');
  return facts.map((each) => {
    if (own && each.name === 'delivery.process' && !each.ok)
      return fact(each.name, true, { pid: null }, `not needed: a daemon with the secret store ${own.store} serves`);
    const name = STANDING.find((name) => each.name === `credential.${name}`);
    // The workspace's standby will need its files when it takes over.
    if (name === undefined || (!each.ok && standby && !embedded)) return each;
    if (isUnknown)
      return fact(each.name, null, null, 'unknown: the daemon has not said in time which credentials it has');
    return own ? storedFact(name, own) : each;
  });
}

function storedFact(name: (typeof STANDING)[number], { store, credentials }: OwnStore): Fact {
  const { life, unknown } = credentials[name];
  if (unknown !== undefined) return fact(`credential.${name}`, null, null, `unknown: ${unknown}`);
  const checked = credentialFact(name, life, life ? whyEnding(life, Date.now(), LEAST_LEFT) : 'missing');
  const words = `${checked.words}, in the daemon's secret store ${store}`;
  return { ...checked, value: { ...Object(checked.value), store }, words };
}
