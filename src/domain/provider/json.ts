/** An escaped backslash, or the escape that `JSON.stringify` writes for a surrogate without its partner. */
const escapes = /\\(?:\\|ud[89a-f][0-9a-f]{2})/g;

/**
 * The JSON text of a frame or an HTTP answer. Strict parsers refuse half a surrogate pair, so it becomes U+FFFD, in keys
 * and values alike.
 */
export const strictJson = (value: object): string =>
  JSON.stringify(value).replace(escapes, (found) => (found === '\\\\' ? found : '\ufffd'));
