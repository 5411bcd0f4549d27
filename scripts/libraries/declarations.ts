/** Reads emitted `.d.ts` files: what a module exports, and where each name is declared. */
import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { type ESTree, parseSync, Visitor } from 'vite';

/** A declaration, or one of its members. */
export interface Documented {
  readonly name: string;
  /** The doc comment with its delimiters. Empty if there is none. */
  readonly comment: string;
  readonly code: string;
}

export interface Member extends Documented {
  /** A `function` is a field that holds a function. */
  readonly kind: 'method' | 'function' | 'field';
}

export interface Declaration extends Documented {
  readonly file: string;
  readonly isType: boolean;
  /** The code before the members, such as `interface Job extends JobRequest`. */
  readonly head: string;
  /** The public members of a class, an interface or an object type. */
  readonly members: readonly Member[];
  /** The names of the types that the code uses. */
  readonly mentions: readonly string[];
}

/** A name of another module, or of the same one. `file` is undefined for a package. */
interface Origin {
  readonly file: string | undefined;
  readonly name: string;
}

interface Module {
  readonly declared: Map<string, Declaration>;
  readonly imported: Map<string, Origin>;
  readonly exported: Map<string, Origin>;
  /** The names that have several declarations, such as overloads. */
  readonly repeated: Set<string>;
}

/** A longer type was inferred by the compiler, as that of a machine is, and tells a reader nothing. */
const LONGEST_TYPE = 500;
const INLINE_IMPORT = /import\("[^"]*"\)\./g;

const modules = new Map<string, Module>();

/** By the exported name. What is marked `@internal` has no declaration, and is left out. */
export function exportsOf(file: string): Map<string, Declaration> {
  const found = new Map<string, Declaration>();
  for (const name of moduleOf(file).exported.keys()) {
    const declaration = exportedAs({ file, name });
    if (declaration !== undefined) found.set(name, declaration);
  }
  return found;
}

/** What a name means within a file. Undefined for a global name, and for one of a package. */
export function declarationOf(file: string, name: string): Declaration | undefined {
  const { declared, imported, repeated } = moduleOf(file);
  if (repeated.has(name)) throw new Error(`${file} declares ${name} more than once, which a page cannot show`);
  return declared.get(name) ?? exportedAs(imported.get(name));
}

function exportedAs(wanted: Origin | undefined): Declaration | undefined {
  if (wanted?.file === undefined) return undefined;
  const origin = moduleOf(wanted.file).exported.get(wanted.name);
  return origin?.file === wanted.file ? declarationOf(wanted.file, origin.name) : exportedAs(origin);
}

function moduleOf(file: string): Module {
  const module = modules.get(file) ?? readModule(file);
  modules.set(file, module);
  return module;
}

function readModule(file: string): Module {
  const source = readFileSync(file, 'utf8');
  const { program, comments, errors } = parseSync(file, source);
  if (errors.length > 0) throw new Error(`${file} cannot be parsed: ${errors[0]?.message}`);
  const module: Module = { declared: new Map(), imported: new Map(), exported: new Map(), repeated: new Set() };
  const commentBefore = (node: ESTree.Span): string => {
    const comment = comments.find(({ end }) => end <= node.start && /^\n *$/.test(source.slice(end, node.start)));
    return comment === undefined ? '' : source.slice(comment.start, comment.end);
  };
  // The compiler writes `import("./file.ts").Name` for a type that it has inferred.
  for (const [, specifier, name] of source.matchAll(/import\("([^"]*)"\)\.(\w+)/g)) {
    module.imported.set(name, { file: fileOf(specifier, file), name });
  }
  for (const statement of program.body) {
    const from = statement.source ? fileOf(statement.source.value, file) : file;
    if (statement.type === 'ExportAllDeclaration' && from !== undefined) {
      for (const name of moduleOf(from).exported.keys()) module.exported.set(name, { file: from, name });
    }
    for (const { local, imported, exported } of statement.specifiers ?? []) {
      if (imported) module.imported.set(local.name, { file: from, name: imported.name });
      if (exported) module.exported.set(exported.name, { file: from, name: local.name });
    }
    const node = statement.declaration ?? statement;
    const name: string | undefined = (node.declarations?.[0] ?? node).id?.name;
    if (name === undefined) continue;
    if (node !== statement) module.exported.set(name, { file, name });
    if (module.declared.has(name)) module.repeated.add(name);
    const code = codeOf(node, source);
    const body = bodyOf(node);
    module.declared.set(name, {
      name,
      file,
      isType: node.type === 'TSInterfaceDeclaration' || node.type === 'TSTypeAliasDeclaration',
      comment: commentBefore(statement),
      code,
      head: body ? source.slice(node.start, body.start).replace(/^declare | ?=? $/g, '') : code,
      members: (body?.body ?? body?.members ?? [])
        .filter(isPublic)
        .map((member) => ({ ...memberOf(member, source), comment: commentBefore(member) })),
      mentions: typesIn({ ...program, body: [node] }).filter((type) => code.includes(type)),
    });
  }
  return module;
}

const fileOf = (specifier: string, importer: string): string | undefined =>
  specifier.startsWith('.') ? resolve(dirname(importer), specifier.replace(/\.[jt]s$/, '.d.ts')) : undefined;

function codeOf(node: ESTree.Declaration, source: string): string {
  const type = node.returnType ?? node.declarations?.[0].id.typeAnnotation;
  const typeText = type ? source.slice(type.start, type.end) : '';
  const isInferred = typeText.length > LONGEST_TYPE && typeText.includes('import(');
  const shownType = isInferred ? typeText.replace(/<.*/s, '<…>') : typeText;
  return source
    .slice(node.start, node.end)
    .replace(typeText, () => shownType)
    .replace(/^declare /, '')
    .replaceAll(INLINE_IMPORT, '')
    .replaceAll(/^ *(#private|private .*);\n/gm, '');
}

/** The node that lists the members. Undefined for a function, a constant, and any type but an object type. */
function bodyOf({ type, body, typeAnnotation }: ESTree.Declaration): ESTree.Node | undefined {
  if (type === 'ClassDeclaration' || type === 'TSInterfaceDeclaration') return body;
  return typeAnnotation?.type === 'TSTypeLiteral' ? typeAnnotation : undefined;
}

const isPublic = ({ key, accessibility }: ESTree.Node): boolean =>
  key?.type !== 'PrivateIdentifier' && accessibility !== 'private';

function memberOf(member: ESTree.Node, source: string): Omit<Member, 'comment'> {
  const { key, computed, start, end } = member;
  const written = key === undefined ? '' : source.slice(key.start, key.end);
  const name = computed ? `[${written}]` : written;
  // The lines after the first lose the member's own indentation.
  const code = source.slice(start, end).replaceAll(INLINE_IMPORT, '').replaceAll('\n    ', '\n');
  if (member.kind === 'method') return { name, code, kind: 'method' };
  return { name, code, kind: member.typeAnnotation?.typeAnnotation.type === 'TSFunctionType' ? 'function' : 'field' };
}

function typesIn(program: ESTree.Program): string[] {
  const names: (string | undefined)[] = [];
  new Visitor({
    TSTypeReference: ({ typeName }) => names.push(typeName.name),
    TSImportType: ({ qualifier }) => names.push(qualifier?.name),
    TSTypeQuery: ({ exprName }) => names.push(exprName.name),
    TSInterfaceHeritage: ({ expression }) => names.push(expression.name),
  }).visit(program);
  return names.filter((name) => name !== undefined);
}
