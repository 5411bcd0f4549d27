import { JetStreamApiError } from '@nats-io/jetstream';
import { expect, it } from 'vitest';
import type { BackupLink } from '../../../src/launcher/backup/access.ts';
import { begunStreams } from '../../../src/launcher/backup/load.ts';

/** A broker without streams, whose first answer is that the account has no JetStream. */
function linkTo(info: object): BackupLink {
  const codes = [10039];
  const refuse = async () => {
    throw new JetStreamApiError({ code: 503, err_code: codes.shift() ?? 10059, description: 'not enabled' });
  };
  return { connection: { info }, api: { streams: { info: refuse } } } as unknown as BackupLink;
}
const restoring = { version: 1 as const, id: 'one', loaded: [] };

it('a restore tolerates the error "JetStream not enabled" from a cluster node, but fails on it from a single server', async () => {
  expect(await begunStreams(linkTo({ cluster: 'plane3' }), 'main', restoring)).toEqual([]);
  await expect(begunStreams(linkTo({}), 'main', restoring)).rejects.toThrow('not enabled');
});
