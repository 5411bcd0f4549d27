/** Turns what a command prints into log records, one for each line. */
import { StringDecoder } from 'node:string_decoder';

/** A longer line becomes several records, so that output without line ends takes no more memory. */
const MAX_LINE_CHARS = 8_192;
const PIECE = new RegExp(`[^]{1,${MAX_LINE_CHARS}}`, 'gu');

/** The encoder of one stream. Each method returns what is to be written. */
export interface Encoder {
  encode(chunk: Buffer): string | Buffer;
  end(): string;
}

export const UNCHANGED: Encoder = { encode: (chunk) => chunk, end: () => '' };

export class LineRecords implements Encoder {
  readonly #record: (line: string) => string;
  readonly #decoder = new StringDecoder('utf8');
  #unfinished = '';

  constructor(record: (line: string) => string) {
    this.#record = record;
  }

  encode(chunk: Buffer): string {
    const lines = (this.#unfinished + this.#decoder.write(chunk)).split(/\r?\n/);
    const lastPieces = piecesOf(lines.pop() ?? '');
    this.#unfinished = lastPieces.pop() ?? '';
    return [...lines.flatMap(piecesOf), ...lastPieces].map((line) => this.#record(line)).join('');
  }

  end(): string {
    const rest = this.#unfinished + this.#decoder.end();
    this.#unfinished = '';
    return rest === '' ? '' : this.#record(rest);
  }
}

const piecesOf = (line: string): string[] => line.match(PIECE) ?? [''];
