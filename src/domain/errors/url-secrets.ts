/**
 * Hides the user, password, token and query of an address, or of several with commas. It does not parse them, because
 * a password may have any character, and an address that is printed is often malformed.
 */
export function withoutSecrets(urls: string): string {
  const [, scheme = '', login, rest = ''] = /^(\w+:\/\/)?(.*@)?(.*)$/s.exec(urls) ?? [];
  // After a "?", an "@" may end a password or be part of a query.
  if (login?.includes('?')) return `${scheme}***`;
  return `${scheme}${login === undefined ? '' : '***@'}${rest.replace(/([?#]).+/s, '$1***')}`;
}

/** The facts of an error as they may be shown. A refused `input` may be a URL that was given to the wrong option. */
export function factsWithoutSecrets<Facts>(facts: Facts): Facts {
  const { url, input } = Object(facts);
  const shown = typeof url === 'string' ? { ...facts, url: withoutSecrets(url) } : facts;
  return typeof input === 'string' && input.includes('://') ? { ...shown, input: withoutSecrets(input) } : shown;
}

/** Hides the login of a broker's URL within a text. A URL that was taken for a path has lost one of its slashes. */
export const withoutLogins = (text: string): string =>
  text.replace(
    /\b((?:nats|tls):\/+)(\S*)/g,
    (_, scheme: string, rest: string) => scheme + rest.replace(/^.*@/, '***@'),
  );
