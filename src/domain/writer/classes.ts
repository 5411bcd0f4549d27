/** The class at the time of a post decides who gets it, however late it is copied. So a channel's row keeps its past. */
import { type ChannelRow, type DeliveryClass, effectiveClass } from '../wire/rows.ts';

/** Senders read the row with every post, so it has to stay small. */
export const KEPT_CHANGES = 100;

const asOf = (row: ChannelRow | undefined, seq: number): ChannelRow | undefined =>
  row?.earlier?.find(({ upTo }) => seq <= upTo) ?? row;

/** The class of the post with this sequence in CHAT. */
export const classAt = (own: ChannelRow | undefined, defaults: ChannelRow | undefined, seq: number): DeliveryClass =>
  effectiveClass(asOf(own, seq), asOf(defaults, seq));

/** The row for a CHAT whose last post is `end`. Later posts have the present class. */
export function endingAt(row: ChannelRow, end: number): ChannelRow {
  const last = row.earlier?.findIndex(({ upTo }) => upTo >= end) ?? -1;
  if (last < 0) return row;
  return {
    ...row,
    earlier: row.earlier?.slice(0, last + 1).map((each) => ({ ...each, upTo: Math.min(each.upTo, end) })),
  };
}

/** The row with a class for the posts after `end`. Posts that are older than the kept changes count as durable. */
export function withClass(row: ChannelRow, deliveryClass: DeliveryClass, end: number): ChannelRow {
  if (row.deliveryClass === deliveryClass) return row;
  const ended = { upTo: end, ...(row.deliveryClass === undefined ? {} : { deliveryClass: row.deliveryClass }) };
  const { earlier = [] } = endingAt({ earlier: [...(row.earlier ?? []), ended] }, end);
  const merged = earlier.at(-KEPT_CHANGES - 1);
  const oldest = merged === undefined ? [] : [{ upTo: merged.upTo, deliveryClass: 'durable' as const }];
  return { ...row, deliveryClass, earlier: [...oldest, ...earlier.slice(-KEPT_CHANGES)] };
}
