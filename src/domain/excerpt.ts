/** Keeps a message short that quotes a huge input. Secrets must be hidden first, because a part of one is not recognised. */

/** This is more than any path or channel's name can have, so those stay whole. */
const LONGEST_WHOLE = 10_000;
const KEPT = 200;

export const isTooLongToQuote = (text: string): boolean => text.length > LONGEST_WHOLE;

/** The text, or only its start and its end if it is too long. */
export function excerpt(text: string): string {
  if (!isTooLongToQuote(text)) return text;
  const gap = `…(${text.length - 2 * KEPT} characters left out)…`;
  return (text.slice(0, KEPT) + gap + text.slice(-KEPT)).toWellFormed();
}
