/** The checks in the folder of a standby. It has no keys, so it asks with the credentials of its daemon. */

import type { NatsConnection } from '@nats-io/nats-core';
import { STANDING, whyEnding } from '../../domain/auth/credential-plan.ts';
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { addressText, parseAddress } from '../../domain/servers.ts';
import { brokerUrl, trustOf } from '../../services/local/broker/saved-settings.ts';
import { credsPath, openCreds } from '../../services/local/keys/mint.ts';
import { knownProcesses, unrecordedProcesses } from '../../services/local/processes/process-record.ts';
import { isReadOnly } from '../../services/local/workspace/workspace.ts';
import { connectOnce } from '../../services/nats/connection/connect.ts';
import { whyOf } from '../../services/nats/connection/driver-errors.ts';
import { greetingOf, lacksJetStream } from '../../services/nats/connection/greeting.ts';
import { probeLease } from '../../services/nats/rails/serving-probe.ts';
import { askClocks } from '../../services/nats/system/clocks.ts';
import { describeOff } from '../../services/nats/system/nodes.ts';
import { findCredential } from '../credentials.ts';
import { clockFacts } from './clock-fact.ts';
import { embeddedFact } from './embedded-fact.ts';
import { certificateFacts, credentialFact, LEAST_LEFT } from './expiry-facts.ts';
import { type Fact, type FactOptions, fact } from './fact.ts';
import { leaseFact } from './lease-fact.ts';

const ASK_MS = 2_000;

/** @param owedFact The check of pending posts, which the main workspace makes too. */
export async function standbyFacts(
  options: FactOptions,
  settings: MeshSettings,
  owedFact: (connection: NatsConnection) => Promise<Fact>,
): Promise<Fact[]> {
  const { root, space, numbers } = options;
  const tls = trustOf(root, settings);
  const dial = async (name: string) => {
    const credential = openCreds(credsPath(root, space, name));
    if (credential === undefined) throw new Error(`${name}.creds is missing`);
    const url = brokerUrl(settings);
    const connection = await connectOnce({ url, name: 'doctor', timeoutMs: ASK_MS, credential, ...(tls && { tls }) });
    return { connection, publicKey: credential.publicKey };
  };
  const brokerFacts = async (): Promise<Fact[]> => {
    const opened = await dial('delivery').catch(whyOf);
    if (typeof opened === 'string') return [fact('broker.answers', false, null, `no answer: ${opened}`)];
    const { connection } = opened;
    const [url, version] = [brokerUrl(settings), connection.info?.version];
    try {
      const lease = await probeLease({ ...opened, space, timeoutMs: ASK_MS, whose: 'delivery' });
      return [
        fact('broker.answers', true, { url, version }, `answers at ${url} (${version})`),
        leaseFact('delivery.lease', lease, numbers.leaseTtlMs),
        await owedFact(connection),
      ];
    } catch (error) {
      return [fact('delivery.lease', null, null, `unknown: ${messageOf(error)}`)];
    } finally {
      await connection.close();
    }
  };
  const ofClocks = clockFacts(
    dial('observer').then(({ connection }) => askClocks(connection, 'observer').finally(() => connection.close())),
  );
  return [
    fact('mode', true, 'standby', 'the folder of a standby; "cotal doctor" in the workspace checks the rest'),
    await nodesFact(settings.servers ?? []),
    processFact(options),
    ...(await brokerFacts()),
    ...(await ofClocks),
    ...STANDING.flatMap((name) => {
      const { found } = findCredential(credsPath(root, space, name));
      if (found.kind === 'found')
        return credentialFact(name, found.claims, whyEnding(found.claims, Date.now(), LEAST_LEFT));
      if (found.kind === 'unreadable') return credentialFact(name, undefined, found.why);
      return name === 'evictor' ? [] : credentialFact(name, undefined, 'missing');
    }),
    ...(await certificateFacts(root, settings, async () => (await dial('observer')).connection)),
  ];
}

async function nodesFact(servers: readonly string[]): Promise<Fact> {
  const greetings = await Promise.all(servers.map((url) => greetingOf(url, ASK_MS)));
  const names = servers.map((url) => addressText(parseAddress(url)));
  const states = greetings.map((each) => (lacksJetStream(each) ? 'off' : 'line' in each ? 'online' : 'offline'));
  const named = (state: (typeof states)[number]): string[] => names.filter((_, nth) => states[nth] === state);
  const [online, offline, off] = [named('online'), named('offline'), named('off')];
  const words = [
    `${online.length} of ${names.length} ${off.length > 0 ? 'store' : 'answer'}`,
    ...(off.length > 0 ? [describeOff(off)] : []),
    ...(offline.length > 0 ? [`offline: ${offline.join(', ')}`] : []),
  ];
  return fact(
    'cluster.nodes',
    online.length === names.length,
    { size: names.length, online, offline, off },
    words.join('; '),
  );
}

function processFact({ root, space }: FactOptions): Fact {
  const name = 'delivery.process';
  const {
    record,
    starting: [waiting],
  } = knownProcesses({ root, what: 'delivery', space });
  if (record.kind === 'running') return fact(name, true, { pid: record.pid }, `serving (pid ${record.pid})`);
  const embedded = embeddedFact({ root, what: 'delivery', space }, record);
  if (embedded !== undefined) return embedded;
  const [unrecorded] = isReadOnly(root) ? unrecordedProcesses({ root, what: 'delivery', space }) : [];
  if (unrecorded !== undefined) {
    const words = `running (pid ${unrecorded.pid}); the folder is read-only, so it has no record`;
    return fact(name, true, { pid: unrecorded.pid }, words);
  }
  if (waiting === undefined) return fact(name, false, { record: record.kind, starting: [] }, 'not running');
  return fact(name, true, { pid: waiting.pid, standby: true }, `standing by (pid ${waiting.pid})`);
}
