/**
 * Makes a secret field not enumerable, so that loggers, `JSON.stringify` and `console.log` leave it out. It can still be
 * read by name, but a spread lacks it. A `toJSON` would not do, because pino does not always call it.
 */
export const withHidden = <T extends object>(field: keyof T, holder: T): T =>
  Object.defineProperty(holder, field, { enumerable: false });
