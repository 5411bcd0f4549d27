/** Splits a doc comment into its summary and its tags. All texts are Markdown. */

export interface DocComment {
  /** The text before the first tag. */
  readonly summary: string;
  readonly tags: readonly { readonly name: 'param' | 'returns' | 'throws' | 'example'; readonly text: string }[];
}

const TAG = /(?:^|\s)@(param|returns|throws|example)\s/;
/** A line break within a paragraph or an item of a list. */
const SOFT_BREAK = /(?<!\n)\n(?!\n|- ) */g;

const unwrapped = (text: string): string => text.trim().replace(SOFT_BREAK, ' ');

export function readComment(comment: string): DocComment {
  const text = comment.replace(/^\/\*\*|\*\/$/g, '').replace(/^ *\* ?/gm, '');
  const [summary, ...rest] = text.split(TAG);
  const tags = [];
  for (let at = 0; at < rest.length; at += 2) {
    const [name, body] = rest.slice(at, at + 2);
    tags.push({ name, text: name === 'example' ? body.trim() : unwrapped(body) });
  }
  return { summary: unwrapped(summary), tags };
}
