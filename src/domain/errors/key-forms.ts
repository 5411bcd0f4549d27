/** The forms of the keys and tokens that plane3 issues or reads. Each pattern also finds one that is cut short. */
export const KEY_FORMS: readonly RegExp[] = [
  // A credential file or a PEM file, up to its last END line, and the same in base64.
  /(?<!-)-{3,}\s?BEGIN(?:.*END [A-Z ]+-{3,}(?!.*BEGIN)(?:\s|\\n)*|.*)/gs,
  /LS0tLS1CRUdJT[\w+/=\s\\]*/g,
  // A JWT and an nkey seed. Any JSON in base64 begins like a JWT, but has no dot.
  /\beyJ[\w-]{16,}(?:\.[\w-]+)+/g,
  /\bS[A-Z][A-Z2-7]{40,}/g,
  // A token of the provider plane. Inside a word it has to be whole, since a name such as `chat_live_` may be followed by a date.
  /\b(?:rk|at|nt)_live_[0-9a-f]{12}\w*|(?:rk|at|nt)_live_[0-9a-f]{32}\w*/g,
];

/** Replaces each key or token in a text with `***`. */
export const withoutKeys = (text: string): string => KEY_FORMS.reduce((left, form) => left.replace(form, '***'), text);
