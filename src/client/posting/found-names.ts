/** The names that were only found in a post's text: the warnings about them, and which of them fit. Explicit mentions always stay. */
import { addresseesOf, EVERYBODY } from '../../domain/client/addressed.ts';
import { explicitMentionsOf } from '../../domain/client/mentions.ts';
import { type Message, mentionsOf } from '../../domain/wire/message.ts';
import type { Ignored } from '../ignored.ts';

export interface Fitted {
  readonly message: Message;
  /** How many names were left out. */
  readonly omitted: number;
}

/** A program that names an agent only in the text of a post may expect that agent's worker to run it. */
export function warnOfNames(ignored: Ignored, message: Message): void {
  if (addresseesOf(message).names.every((name) => name === EVERYBODY)) return;
  const effect = 'They wake sessions, but start no worker on a live channel, nor one with the option addressed';
  const advice = 'To start one, pass mentions; if the post is not for those agents, pass mentions: []';
  ignored.tell('post()', `@names as mentions. ${effect}. ${advice}`);
}

export const omittedNamesText = (count: number): string =>
  `the post has no room for ${count} of its names, so it is not for those agents`;

const bytesOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));

/** The post with as many of its found names as keep it within `maxBytes`: first the author that it answers, then in the text's order. */
export function withNamesThatFit(whole: Message, maxBytes: number): Fitted {
  const { mentions: _mentions, foundMentions: _found, addressees: _addressees, ...rest } = whole;
  const explicit = explicitMentionsOf(whole);
  const isExplicit = new Set(explicit);
  const found = mentionsOf(whole).filter((name) => !isExplicit.has(name));
  const { names, author } = addresseesOf(whole);

  let free =
    maxBytes - bytesOf({ ...rest, mentions: explicit, foundMentions: [], addressees: { names: [], author: '' } });
  const fitting = (wanted: readonly string[], copies: number): string[] =>
    wanted.filter((name) => {
      free -= copies * (bytesOf(name) + 1);
      return free >= 0;
    });
  const authors = author === undefined ? [] : [author];
  const kept = { authors: fitting(authors, 1), found: fitting(found, 2), names: fitting(names, 1) };

  const mentions = [...explicit, ...kept.found];
  const addressees = {
    ...(kept.names.length > 0 && { names: kept.names }),
    ...(kept.authors.length > 0 && { author }),
  };
  return {
    message: {
      ...rest,
      ...(mentions.length > 0 && { mentions }),
      ...(kept.found.length > 0 && { foundMentions: kept.found }),
      ...(Object.keys(addressees).length > 0 && { addressees }),
    },
    omitted: authors.length + found.length + names.length - Object.values(kept).flat().length,
  };
}
