/** A daemon whose credential lacks a permission for its stores, for example because an earlier version issued it. */

import { encodeUser } from '@nats-io/jwt';
import { expect, it } from 'vitest';
import { bucketStream, buckets, FANOUT_CONSUMER, streams } from '../../../src/domain/wire/subjects.ts';
import { createDaemon } from '../../../src/main.ts';
import { planeOf } from '../../../src/services/local/keys/auth-store.ts';
import { credsPath, keepCreds } from '../../../src/services/local/keys/mint.ts';
import { probePlane } from '../../../src/services/nats/rails/serving-probe.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const bucket = buckets('main');
const acl = bucketStream(bucket.acl);

it.each([
  ['watch the agents’ permissions', `$JS.API.CONSUMER.CREATE.${acl}.*.$KV.${bucket.acl}.>`],
  ['read its saved positions', `$JS.API.DIRECT.GET.${bucketStream(bucket.lanes)}`],
  ['count the entries in INBOX', `$JS.API.STREAM.INFO.${streams('main').inbox}`],
  ['look up its consumer on CHAT', `$JS.API.CONSUMER.INFO.${streams('main').chat}.${FANOUT_CONSUMER}`],
  ['pull posts from CHAT', `$JS.API.CONSUMER.MSG.NEXT.${streams('main').chat}.${FANOUT_CONSUMER}`],
  ['acknowledge posts in CHAT', `$JS.ACK.${streams('main').chat}.${FANOUT_CONSUMER}.>`],
])(
  'a daemon whose credential may not %s names the denied subject in its log and its liveness report',
  async (_what, subject) => {
    const mesh = await startMesh();
    process.env.COTAL_HOME = mesh.root;
    const { space, root, keys } = mesh;
    const full = await mesh.credsFor('delivery');
    const { pub, sub } = full.claims.nats;
    const allow = (pub?.allow ?? []).filter((line) => line !== subject);
    expect(allow).toHaveLength((pub?.allow?.length ?? 0) - 1);
    const rights = { pub: { allow, deny: [] }, sub: { allow: [...(sub?.allow ?? [])], deny: [] } };
    const jwt = await encodeUser('local.delivery', full.pair, planeOf(keys).account, rights, {
      signer: planeOf(keys).signing,
    });
    keepCreds(credsPath(root, space, 'delivery'), { ...full, jwt });
    const journal = new TestJournal();
    const env = { COTAL_DELIVERY_EFFECT_TIMEOUT_MS: '500' };
    const daemon = createDaemon({ space, root, server: mesh.url, journal, env, signals: false });
    const ended = daemon.run();
    try {
      const said = `publish on ${subject.replace(`${FANOUT_CONSUMER}.>`, `${FANOUT_CONSUMER}.1.1.1.0.0`)} was denied`;
      await until(
        () =>
          journal
            .lines()
            .some((line) => line.startsWith('! delivery: cannot open its stores (') && line.includes(said)),
        () => journal.told,
      );
      const manager = await mesh.credsFor('manager');
      const connection = await mesh.connect(manager);
      const { publicKey } = manager;
      const asked = { connection, publicKey, space, principal: 'local.manager', timeoutMs: 5_000 };
      const plane = await probePlane(asked);
      expect(plane).toMatchObject({ responder: 'unbound', why: expect.stringContaining(said) });
    } finally {
      daemon.stop();
      await ended;
      await mesh.dispose();
    }
  },
);
