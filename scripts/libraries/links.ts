/** Makes the links of a reference page: to types, to calls and to error codes. */
import { errorCatalogue } from '../../src/domain/errors/catalogue.ts';
import { type Declaration, declarationOf } from './declarations.ts';
import type { Entry, Page } from './entries.ts';

/** The anchor that GitHub gives a heading. */
const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');

const CODE = /`([^`]+)`/g;

export class Links {
  /** The address of each entry of all pages, as seen from one page. */
  readonly #addresses = new Map<Entry, string>();

  constructor(from: Page, pages: readonly Page[]) {
    for (const page of pages) {
      for (const entry of page.sections.flatMap(({ entries }) => entries)) {
        this.#addresses.set(entry, `${page === from ? '' : page.file}#${anchorOf(entry.heading)}`);
      }
    }
  }

  toSection(title: string): string {
    return `[${title}](#${anchorOf(title)})`;
  }

  toEntry(entry: Entry, text = entry.heading): string {
    return `[\`${text}\`](${this.#addresses.get(entry)})`;
  }

  /** Undefined if no page describes the declaration. */
  toDeclaration(declaration: Declaration | undefined): string | undefined {
    const entry = this.#find((each) => each.declaration === declaration && each.method === undefined);
    return entry && this.toEntry(entry, entry.declaration.name);
  }

  /** Links to the types that a part of a declaration's code uses. */
  toTypesIn(code: string, owner: Declaration): string[] {
    const names = new Set(code.match(/\w+/g)).intersection(new Set(owner.mentions));
    names.delete(owner.name);
    // A type that the compiler has spelled out may use an exported type which the file does not import.
    const meant = (name: string) =>
      declarationOf(owner.file, name) ?? this.#find(({ heading }) => heading === name)?.declaration;
    return [...names].flatMap((name) => this.toDeclaration(meant(name)) ?? []);
  }

  /** Links each error code, and each name of a type or call. */
  inProse(text: string, about: Entry): string {
    return text.replace(CODE, (code, name) => {
      if (Object.hasOwn(errorCatalogue, name)) return `[${code}](errors.md#${name.split('.')[0]})`;
      // A plain word such as `register` may mean something else, so it is linked only as `register()`.
      const entry = /[A-Z.(]/.test(name) && this.#find(({ heading }) => heading === name.replace('()', ''));
      return entry && entry !== about ? this.toEntry(entry, name) : code;
    });
  }

  #find(isWanted: (entry: Entry) => boolean): Entry | undefined {
    return this.#addresses.keys().find(isWanted);
  }
}
