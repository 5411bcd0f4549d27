/** Counts the parked posts of each agent. It asks the store, so it needs no daemon. */

import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { keptIn, keptSubject } from '../../domain/wire/kept.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { parkedByMember, parkedIn, totalOf } from '../../domain/wire/parked.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { type Fact, fact, listFact } from './fact.ts';

const NAME = 'delivery.parked';
const infoSchema = z.object({
  total: z.number().default(0),
  state: z.object({ subjects: z.record(z.string(), z.number()).default({}) }),
});

/** `total` also counts waiting jobs and what is kept for child jobs, which are not pending either. It is 0 if it is unknown. */
export async function parkedFact(
  connection: NatsConnection,
  space: string,
  timeout: number,
): Promise<{ fact: Fact; total: number }> {
  const unknown = (why: string) => ({ fact: fact(NAME, null, null, `unknown: ${why}`), total: 0 });
  try {
    const subjects: [string, number][] = [];
    for (let more = true; more;) {
      const query = JSON.stringify({ subjects_filter: keptSubject(space, {}), offset: subjects.length });
      const reply = await connection.request(`$JS.API.STREAM.INFO.${streams(space).inbox}`, query, { timeout });
      const info = shaped(infoSchema, readJson(reply.data));
      if (info === undefined) return unknown('the store does not say');
      const page = Object.entries(info.state.subjects);
      for (const subject of page) subjects.push(subject);
      more = page.length > 0 && subjects.length < info.total;
    }
    const { parked = [] } = parkedByMember(subjects);
    const value = [...parked].map(([key, count]) => ({ member: key.slice(0, key.lastIndexOf('.')), count }));
    const each = value.map(({ member, count }) => `${count} of ${member}`).join(', ');
    const checked =
      value.length === 0
        ? fact(NAME, true, value, 'no posts are parked')
        : listFact(NAME, false, value, 'parked posts', ` ${each}`);
    return { fact: checked, total: totalOf(parkedIn(subjects)) + keptIn(subjects) };
  } catch (error) {
    return unknown(messageOf(error));
  }
}
