/** Mentions as people write them. */
import { mentionName } from '../names.ts';

/** `bob`, `@Bob` and `local.bob` all mention bob. */
export const mentioned = (text: string): string => mentionName(text).replace(/^@?(local\.)?/, '');

/** The `@names` in a text. Mail addresses, URLs and packages such as `@types/node` are none. */
export const mentionsIn = (text: string): string[] =>
  text.match(/(?<![\w\p{Script=Latin}@/])@(local\.)?\w+(-\w+)*(?![\w\p{Script=Latin}@]|[./-]\w)/gu) ?? [];
