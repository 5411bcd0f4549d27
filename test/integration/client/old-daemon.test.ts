/** What a client needs of a daemon's version, and what the daemon still tells clients that wait for a sign. */
import { expect, it } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { LEASE_WRITE_KEY } from '../../../src/domain/wire/format.ts';
import { buckets, keySubject } from '../../../src/domain/wire/subjects.ts';
import { credsText } from '../../../src/services/credential.ts';
import { fixtureOfEachTest } from '../../support/agents.ts';
import { Agent } from '../../support/delivery/agent.ts';

const fixture = fixtureOfEachTest();
const ROW = { holder: 'local.delivery', incarnation: 'x', since: 1, acquiredAt: 1, proofKey: '', proofAttestation: '' };

it('a client refuses a daemon below its floor, and one without a version', async () => {
  const { mesh } = fixture;
  const creds = credsText((await Agent.add(mesh, 'alice')).credential);
  const daemon = await mesh.connect('delivery');
  const outcomeWith = async (lease: object) => {
    await daemon.request(keySubject(buckets('main').delivery, LEASE_WRITE_KEY), JSON.stringify(lease));
    const connecting = connectAgent({ url: mesh.url, creds, journal: { tell: () => {} } });
    return connecting.then((agent) => agent.close()).catch(({ code }) => code);
  };
  for (const ready of [true, false]) {
    for (const version of [undefined, '0.9.0', '0.24.0'])
      expect(await outcomeWith({ ...ROW, ready, version }), version).toBe('client.old-daemon');
    for (const version of ['0.25.0', '0.100.0', '1.0.0-rc.1', 'unknown'])
      expect(await outcomeWith({ ...ROW, ready, version }), version).toBeUndefined();
  }
  expect(await outcomeWith({ unreadable: true })).toBeUndefined();
});

it('the daemon answers with the fields for which the protocol tells stock clients to wait', async () => {
  await fixture.serve();
  const alice = await Agent.add(fixture.mesh, 'alice');
  expect(await alice.asked('reportReader', { reader: 'one', runs: [] })).toEqual({
    noted: true,
    allDurable: true,
    takesStalled: true,
    takesNotes: true,
    takesChannelNotes: true,
    takesPaused: true,
  });
  expect(await alice.asked('listWaking', {})).toMatchObject({ takesUnwakeable: true });
});
