/** Copies the options or the request that a program passes. A spread would miss the methods and getters of a class. */

/** Only these are bound: any other function, such as a class with a static `tell`, would lose its members. */
const CALLBACK = /^(on[A-Z].*|creds|inspect)$/;

/** A plain object with the own and inherited fields of `given`. Its callbacks keep `given` as their `this`. */
export function plainCopy<T extends object | undefined>(given: T): T {
  if (typeof given !== 'object' || given === null) return given;
  const copy: Record<string, unknown> = {};
  for (const name of fieldNames(given)) {
    try {
      const value: unknown = Reflect.get(given, name);
      copy[name] = typeof value === 'function' && CALLBACK.test(name) ? value.bind(given) : value;
    } catch {
      // A getter that throws may have nothing to do with us, so it throws only if the field is read.
      Object.defineProperty(copy, name, { get: () => Reflect.get(given, name) });
    }
  }
  return copy as T;
}

function fieldNames(given: object): Set<string> {
  const names = new Set<string>();
  let holder: object | null = given;
  while (holder !== null && holder !== Object.prototype) {
    for (const name of Object.getOwnPropertyNames(holder)) if (!(name in Object.prototype)) names.add(name);
    holder = Object.getPrototypeOf(holder);
  }
  return names;
}
