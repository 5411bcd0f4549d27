import { afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { RailRequest, Stoppable } from '../../src/services/ports.ts';
import { until } from '../support/until.ts';
import { type Fixture, json, text } from './fixture.ts';

/** The rails. */
export function railsContract(on: () => Fixture): void {
  describe('rails', () => {
    let fixture: Fixture;
    let serving: Stoppable | undefined;
    beforeAll(() => {
      fixture = on();
    });
    afterEach(() => serving?.stop());
    const serve = async (answer: (request: RailRequest) => void) => {
      let bound = false;
      const { rails } = await fixture.ports();
      serving = rails.serve({
        bound: () => {
          bound = true;
        },
        request: answer,
        lost: () => {},
      });
      await until(() => bound, 'the rails');
      return serving;
    };
    const echo = (request: RailRequest) =>
      request.reply('echo', {
        ok: true,
        data: { rail: request.rail, principal: request.principal, body: request.body },
      });
    const ask = (body: Uint8Array = json({ op: 'echo' })) =>
      fixture.request({ rail: 'delivery', principal: 'local.ann', body });

    it.each(['delivery', 'delivery-admin'] as const)(
      'a request on the %s rail reaches its handler with the sender that its subject names',
      async (rail) => {
        await serve(echo);
        expect(await fixture.request({ rail, principal: 'local.ann', body: json({ op: 'echo' }) })).toEqual({
          ok: true,
          data: { rail, principal: 'local.ann', body: { op: 'echo' } },
          epoch: 0,
        });
      },
    );

    it('a rail passes a body that is not JSON to its handler as undefined', async () => {
      const bodies: unknown[] = [];
      await serve((request) => {
        bodies.push(request.body);
        echo(request);
      });
      await ask(text('{'));
      await ask(text(''));
      expect(bodies).toEqual([undefined, undefined]);
    });

    it('a rail drops a request that asks for the reply on another principal’s subject', async () => {
      let heard = 0;
      await serve((request) => {
        heard++;
        echo(request);
      });
      const before = fixture.journal.told('rail.dropped').length;
      const steered = `cotal.${fixture.space}.ctl.delivery-admin.local.bob.reply.1`;
      expect(
        await fixture.request({ rail: 'delivery-admin', principal: 'local.ann', body: json({}), reply: steered }),
      ).toBeUndefined();
      await until(
        () => fixture.journal.told('rail.dropped').length === before + 1,
        () => fixture.journal.events,
      );
      expect(heard).toBe(0);
    });

    it('a rail replaces a reply that is too large by a refusal that gives its size', async () => {
      const limit = (await fixture.ports()).maxPayload();
      await serve((request) => request.reply('echo', { ok: true, data: 'x'.repeat(limit) }));
      expect(await ask()).toMatchObject({ ok: false, error: { code: 'rail.too-large', bytes: limit + 31, limit } });
    });

    it('a stopped rail answers no request', async () => {
      const stopping = await serve(echo);
      await stopping.stop();
      expect(await ask()).toBeUndefined();
    });

    it('a rail sends no reply once the daemon no longer holds the lease, even to a request in progress', async () => {
      let shut: string | undefined;
      const { rails } = await fixture.ports({ gate: () => shut });
      let bound = false;
      serving = rails.serve({
        bound: () => {
          bound = true;
        },
        request: (request) => {
          shut = 'in doubt';
          echo(request);
        },
        lost: () => {},
      });
      await until(() => bound, 'the rails');
      expect(await ask()).toBeUndefined();
    });
  });
}
