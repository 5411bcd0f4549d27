/** Reads headers from their text. The client's own class checks every character, which costs more than the message. */
import type { Msg } from '@nats-io/nats-core';
import type { HeaderLookup } from '../../../domain/wire/entry.ts';

export const headersIn =
  (text: string): HeaderLookup =>
  (name) => {
    for (let at = text.indexOf(name); at >= 0; at = text.indexOf(name, at + 1)) {
      const end = at + name.length;
      if (text[end] === ':' && text.startsWith('\r\n', at - 2))
        return text.slice(end + 1, text.indexOf('\r\n', end)).trim();
    }
    return '';
  };

/** The status of a message (0 if it has none) and its headers. The client has no public way to their bytes. */
export function headOf(message: Msg): { code: number; header: HeaderLookup } {
  const { _rdata: bytes, _msg } = message as unknown as { _rdata: Uint8Array; _msg: { hdr: number } };
  const text = _msg.hdr > 0 ? Buffer.from(bytes.buffer, bytes.byteOffset, _msg.hdr).toString() : '';
  return { code: text.startsWith('NATS/1.0 ') ? Number(text.slice(9, 12)) : 0, header: headersIn(text) };
}
