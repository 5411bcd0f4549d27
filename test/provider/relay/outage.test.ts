/**
 * The published relay broker after an outage, judged by what its workers were shown. `OUTAGE_WORKERS` and `OUTAGE_POSTS`
 * set the size of the backlog.
 */
import { describe, expect, it } from 'vitest';
import { upTo } from '../support/rows.ts';
import { posts, started } from './started.ts';

const { OUTAGE_WORKERS: workers = '2', OUTAGE_POSTS: backlog = '60' } = process.env;

describe.concurrent('third-party relay brokers as WebSocket clients of the hosted server', {
  timeout: 1_200_000,
}, () => {
  it('a relay broker’s workers get a backlog once and in order, despite a half-open connection and a disconnect midway', async (test) => {
    const { stage, site, proxy, broker, token } = await started(test);
    const tokens = new Map([['w', token]]);
    for (const nth of upTo(Number(workers) - 1)) tokens.set(`w${nth}`, await broker.spawn(`w${nth}`));
    proxy.strand();
    await broker.stop('SIGKILL');
    const direct = upTo(Number(backlog)).map((nth) => `number ${nth}`);
    for (const text of ['one', 'two']) await site.post(text);
    for (const text of direct) await site.api('POST', '/v1/dm', { to: 'w', text });
    await broker.start();
    for (const [name, kept] of tokens) await broker.spawn(name, kept);
    await broker.shown('w', 'number 3');
    proxy.cut();
    await site.caughtUp(1_000_000);
    for (const name of tokens.keys())
      expect(broker.record(name)).toEqual([
        ...posts('one', 'two'),
        ...(name === 'w' ? direct.map((text) => `workspace: ${text}`) : []),
      ]);
    expect(stage.logs()).not.toMatch(/socket\.(overloaded|reaped)/);
  });

  it('removing a worker while its relay broker is down does not stop a new worker of that name after the restart', async (test) => {
    const { site, proxy, broker } = await started(test);
    proxy.strand();
    await broker.stop('SIGKILL');
    await site.api('POST', '/v1/agents/release', { name: 'w' });
    await broker.start();
    await broker.until(() => broker.log.includes('provider_instance_conflict'), 'the conflict');
    await broker.spawn('w');
    await site.post('for the new one');
    await site.caughtUp(90_000);
    expect(broker.record('w')).toEqual(posts('for the new one'));
    const invocations = await site.rows('SELECT status FROM action_invocations WHERE workspace_id = ?', site.workspace);
    // If the relay broker was let in before the new worker started, it has carried out the removal.
    expect(invocations).toEqual([{ status: expect.stringMatching(/^(cancelled|completed)$/) }]);
  });

  it('a post left unacknowledged by a worker’s crash is reported as stuck, and later posts arrive once it is skipped', async (test) => {
    const { site, broker, token, has } = await started(test);
    await site.post('build passed 🎉'.slice(0, 14));
    await broker.shown('w', 'build passed \ufffd');
    const { agents } = (await broker.call('GET', '/api/spawned')) as { agents: [{ pid: number }] };
    await site.post('dies of it');
    await broker.shown('w', 'dies of it');
    process.kill(agents[0].pid, 'SIGKILL');
    await has('w', 'status', 'offline');
    await broker.spawn('w', token);
    const { seq } = await broker.until(
      async () => (await site.api('GET', '/v1/agents/w')).data.stuck as unknown as { seq: number },
      'the stuck cursor',
    );
    await site.api('POST', '/v1/agents/w/skip', { seq, through: 2 });
    await broker.stop();
    await site.post('after the skip');
    await broker.start();
    await broker.spawn('w', token);
    await has('w', 'delivery_ack_seq', 3);
    expect(broker.record('w')).toEqual(posts('after the skip'));
  });

  it('a worker still gets its waiting posts after its relay broker was deleted from the server and started again', async (test) => {
    const { site, broker, token } = await started(test);
    await broker.stop();
    await site.post('waits');
    expect((await site.api('DELETE', '/v1/nodes/desk')).status).toBe(200);
    await broker.start();
    await broker.spawn('w', token);
    await broker.shown('w', 'waits');
    await broker.call('POST', '/api/spawned/w/unsubscribe', { channels: ['general'] });
    await site.post('not for it');
    await site.api('POST', '/v1/dm', { to: 'w', text: 'last' });
    expect(await broker.shown('w', 'last')).toEqual([...posts('waits'), 'workspace: last']);
  });
});
