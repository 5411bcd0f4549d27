/** Sizes in bytes, as people write and read them. */

export const KIB: number = 1024;
export const MIB: number = 1024 * KIB;
export const GIB: number = 1024 * MIB;

/** Three decimals after a whole number could be a thousands separator. */
const SIZE = /^(0\.\d+|\d+(?:\.\d{1,2})?) ?(?:([kmgt])(ib?|b)?|b|bytes)?$/;

/** Bytes of `500M`, `1.5 GiB` or `20GB`; NaN for anything else. As for `df`, GB is a power of 1000, G and GiB of 1024. */
export function readSize(text: string): number {
  const [, amount, prefix, ending] = SIZE.exec(text.trim().toLowerCase()) ?? [];
  const power = prefix === undefined ? 0 : 'kmgt'.indexOf(prefix) + 1;
  return Math.round(Number(amount) * (ending === 'b' ? 1000 : KIB) ** power);
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** For example `312 B`, `1.5 MiB` or `20 GiB`. */
export function sizeText(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / KIB ** power;
  return `${Number(amount.toFixed(amount < 100 ? 1 : 0))} ${UNITS[power]}`;
}
