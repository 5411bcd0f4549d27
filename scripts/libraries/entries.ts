/** Decides which page describes each declaration and method, in which section, and under which heading. */
import { type Declaration, declarationOf, exportsOf, type Member } from './declarations.ts';
import { OPAQUE, OUTLINES, type Outline, RECEIVERS } from './outlines.ts';

/** What one heading describes: a declaration, or one of its methods. */
export interface Entry {
  readonly heading: string;
  readonly declaration: Declaration;
  readonly method?: Member;
  /** Set for a type that is shown below the call that takes it. */
  readonly isArgument?: boolean;
}

export interface Section {
  readonly title: string;
  readonly entries: readonly Entry[];
}

export interface Page {
  readonly library: string;
  readonly file: string;
  readonly intro: string;
  readonly sections: readonly Section[];
  /** What the library exports too, but an earlier page describes. */
  readonly shared: readonly Declaration[];
}

/** A field that holds a function is a method of an object that a program calls. Elsewhere it is a callback, and stays a field. */
export const isMethod = ({ kind }: Member, owner: Declaration): boolean =>
  kind === 'method' || (kind === 'function' && owner.name in RECEIVERS);

/** The entry of a declaration, followed by those of its methods. */
function entriesOf(declaration: Declaration, neighbours: readonly Declaration[]): Entry[] {
  const { name, isType, members } = declaration;
  // Links ignore the letter case, so `ManagerPorts` needs another heading than `managerPorts`.
  const hasTwin = neighbours.some((other) => other !== declaration && other.name.toLowerCase() === name.toLowerCase());
  const receiver = RECEIVERS[name] ?? name;
  const methods = members
    .filter((member) => isMethod(member, declaration))
    .map((method) => ({ heading: `${receiver}.${method.name}`.replace('.[', '['), declaration, method }));
  return [{ heading: isType && hasTwin ? `${name} (type)` : name, declaration }, ...methods];
}

/** The types that these declarations use, directly or through others, and that are neither among them nor described yet. */
function typesUsedBy(declarations: readonly Declaration[], described: ReadonlySet<Declaration>): Declaration[] {
  const reached = new Set(declarations);
  for (const { file, mentions } of reached) {
    for (const used of mentions.flatMap((mention) => declarationOf(file, mention) ?? [])) {
      if (used.isType && !OPAQUE.has(used.name) && !described.has(used)) reached.add(used);
    }
  }
  return [...reached.difference(new Set(declarations))];
}

/** The sections of the outline. A method that the outline does not name follows its class or interface. */
function outlined({ sections }: Outline, entries: readonly Entry[]): Section[] {
  const named = new Set(Object.values(sections).flat(2));
  const withMethods = (heading: string, isArgument: boolean): Entry[] => {
    const entry = entries.find((each) => each.heading === heading);
    if (entry === undefined) throw new Error(`an outline names ${heading}, which its library does not have`);
    const methods = entries.filter((each) => each.declaration === entry.declaration && !named.has(each.heading));
    return entry.method ? [entry] : [{ ...entry, isArgument }, ...methods];
  };
  return Object.entries(sections).map(([title, items]) => ({
    title,
    entries: items.flatMap((item) => [item].flat().flatMap((heading, at) => withMethods(heading, at > 0))),
  }));
}

function sectionsOf(outline: Outline, exported: readonly Declaration[], used: readonly Declaration[]): Section[] {
  const declarations = [...exported, ...used].toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
  const entries = declarations.flatMap((declaration) => entriesOf(declaration, declarations));
  const first = outlined(outline, entries);
  const placed = new Set(first.flatMap((section) => section.entries.map(({ heading }) => heading)));
  const titleOf = (declaration: Declaration): string => {
    if (!declaration.isType) return 'Other functions and constants';
    return exported.includes(declaration) ? 'Types' : 'Types that are not exported';
  };
  const rest = ['Other functions and constants', 'Types', 'Types that are not exported'].map((title) => ({
    title,
    entries: entries.filter(({ heading, declaration }) => !placed.has(heading) && titleOf(declaration) === title),
  }));
  return [...first, ...rest].filter((section) => section.entries.length > 0);
}

/** @param entryPoints The declaration file of each library. */
export function pagesOf(entryPoints: ReadonlyMap<string, string>): Page[] {
  const described = new Set<Declaration>();
  return Object.entries(OUTLINES).map(([library, outline]) => {
    const exported = [...exportsOf(entryPoints.get(library)).values()];
    const shared = exported.filter((declaration) => described.has(declaration));
    const own = exported.filter((declaration) => !described.has(declaration));
    const used = typesUsedBy(own, described);
    for (const declaration of [...own, ...used]) described.add(declaration);
    const file = `${library.replace('/', '-')}.md`;
    return { library, file, intro: outline.intro, sections: sectionsOf(outline, own, used), shared };
  });
}
