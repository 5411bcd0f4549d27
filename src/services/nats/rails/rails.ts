/**
 * The port `Rails`: answers requests on both rails. Replies are only sent to subjects below the request's own subject.
 *
 * The lease ensures that one daemon answers. A queue group would give half of the requests to a frozen predecessor or a
 * dead connection, for the minutes until the broker drops it.
 */
import type { Msg } from '@nats-io/nats-core';
import { describeError, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { readJson } from '../../../domain/wire/message.ts';
import { REQUEST_MAX } from '../../../domain/wire/ops/limits.ts';
import { encodeReply } from '../../../domain/wire/rail.ts';
import { isReplyOf, RAILS, type RailName, railSubjects, readRequester } from '../../../domain/wire/subjects.ts';
import type { Journal, Rails } from '../../ports.ts';
import type { Tally } from '../../tally.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';
import { listen } from '../connection/listening.ts';

export function natsRails(of: {
  broker: GatedBroker;
  space: string;
  journal: Journal;
  tally: Tally;
  /** Every answer names the store's epoch. */
  epoch?(): number;
}): Rails {
  const { broker, space, journal, tally } = of;
  return {
    serve(listener) {
      const hear = (rail: RailName, message: Msg) => {
        const principal = readRequester(message.subject);
        if (principal === undefined || !isReplyOf(message.subject, message.reply)) {
          tally.add('rails.dropped', rail);
          journal.tell('rail.dropped', { rail, subject: message.subject });
          return;
        }
        const { reply } = message;
        tally.add('rails.requests', rail);
        if (rail === 'delivery' && message.data.length > REQUEST_MAX) {
          const reason = `${message.data.length} bytes, more than the limit of ${REQUEST_MAX}`;
          const error = describeError(new Plane3Error('rail.bad-args', { op: 'request', reason }));
          broker.publish(reply, encodeReply('request', { ok: false, error }, broker.maxPayload));
          return;
        }
        // A view would keep the whole network buffer in memory.
        const data = new Uint8Array(message.data);
        let answered = false;
        listener.request({
          rail,
          principal,
          get body() {
            return readJson(data);
          },
          reply: (op, answer) => {
            if (answered) throw new Error('a request is answered once');
            answered = true;
            const dated = { ...answer, epoch: of.epoch?.() };
            if (!listening.isOver()) broker.publish(reply, encodeReply(op, dated, broker.maxPayload));
          },
        });
      };
      const listening = listen(broker, {
        to: RAILS.map((rail) => ({
          subject: railSubjects(space, rail),
          message: (message) => hear(rail, message),
        })),
        bound: () => listener.bound(),
        lost: (why) => listener.lost(why),
      });
      return { stop: async () => listening.stop() };
    },
  };
}
