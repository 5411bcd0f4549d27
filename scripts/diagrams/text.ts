/** Blocks of text in a drawing. Each line is drawn at the width that was reserved for it, whatever fonts a reader has. */

const styles = {
  name: { size: 14, stretch: 1.1, svg: 'font-weight="bold" fill="#1f2933"' },
  description: { size: 11, stretch: 1, svg: 'font-style="italic" fill="#1d4e89"' },
  detail: { size: 10, stretch: 1, svg: 'fill="#616e7c"' },
  event: { size: 11, stretch: 1, svg: 'fill="#1f2933"' },
};

export interface Line {
  readonly text: string;
  readonly style: keyof typeof styles;
  readonly width: number;
  readonly height: number;
}

export const FONTS = "Helvetica, Arial, 'Liberation Sans', sans-serif";

export const escaped = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

/** Roughly the width of a character in a sans-serif font, in em. */
function widthOf(character: string): number {
  if (/[ fijlrtI.,:;’·()[\]-]/.test(character)) return 0.31;
  if (/[mwMW▶↑]/.test(character)) return 0.86;
  return /[A-Z]/.test(character) ? 0.7 : 0.57;
}

export function linesOf(style: Line['style'], texts: readonly string[]): Line[] {
  const { size, stretch } = styles[style];
  return texts.map((text) => {
    const ems = [...text].reduce((sum, character) => sum + widthOf(character), 0);
    return { text, style, width: Math.ceil(ems * size * stretch), height: size + 3 };
  });
}

export const wrapped = (text: string): string[] => text.match(/\S.{0,35}(?=\s|$)|\S+/g) ?? [];

export const sizeOf = (lines: readonly Line[]): { width: number; height: number } => ({
  width: Math.max(0, ...lines.map(({ width }) => width)),
  height: lines.reduce((sum, { height }) => sum + height, 0),
});

export const fitted = (width: number): string => `textLength="${width}" lengthAdjust="spacingAndGlyphs"`;

/** `x` and `y` are the upper left corner. */
export function textSvg({ x, y, lines }: { x: number; y: number; lines: readonly Line[] }): string[] {
  return lines.map(({ text, style, width }, n) => {
    const { size, svg } = styles[style];
    const baseline = y + sizeOf(lines.slice(0, n)).height + size - 1;
    return `<text x="${x}" y="${baseline}" font-size="${size}" ${svg} ${fitted(width)}>${escaped(text)}</text>`;
  });
}
