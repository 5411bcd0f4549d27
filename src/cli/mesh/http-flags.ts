/** The value of `--http` and `--manager-http`, where it is remembered: an address, or `off`. */
import type { AskedHttp } from '../../services/local/workspace/http-addresses.ts';
import { httpAddressOf } from '../shared/watching.ts';

export const httpOrOff =
  (name: string) =>
  (text: string): AskedHttp =>
    /^(off|none)$/i.test(text.trim()) ? 'off' : httpAddressOf(name, text);
