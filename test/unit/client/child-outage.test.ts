/** The id that a timeout names means its child, also if the daemon was away and has never heard of it. */
import { expect, it } from 'vitest';
import { Children } from '../../../src/client/working/children.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';

const link = { channel: 'to.planner', seq: 1, id: 'top', above: ['local.planner'], request: 'top' };
const parent = { member: 'local.planner.uid', seed: 'seed', link };
const [to, text] = ['payer', 'refund'];

/** Its first request gets no answer. A child's reply is its own question. */
function clientInOutage() {
  let requests = 0;
  const admission = async ({ onlyKnown }) => {
    if (requests++ > 0) return onlyKnown ? { state: 'none' } : { state: 'known', number: 1 };
    throw new Plane3Error('rail.silent', { op: 'admitChildren', rail: 'ctl.delivery', reason: 'no daemon' });
  };
  return {
    principal: 'local.planner',
    lookups: { admission },
    direct: { compose: ({ text }) => ({ parts: [{ kind: 'text', text }] }) },
    patience: { repeat: (attempt) => attempt() },
    tracing: { sending: (_, send) => send() },
    jobs: { look: async (reply) => ({ state: 'answered', reply }) },
  };
}

it('a handler waits again without the text', async () => {
  const children = new Children(clientInOutage(), parent);
  const id = await children.ask({ to, text }).catch(({ facts }) => facts.id);
  expect(await children.ask({ to, id })).toMatchObject({ id, parts: [{ text }] });
});

it('a script waits again in another process', async () => {
  const client = clientInOutage();
  const command = (id) => new Children(client, parent).ask({ to, text, id });
  const id = await command('').catch(({ facts }) => facts.id);
  expect(await command(id)).toMatchObject({ id });
});
