/** Has the compiler spell out the types whose text names no fields, such as `z.infer<…>` or `Page['items'][number]`. */
import { type Node, SyntaxKind } from 'typescript/ast';
import {
  type Symbol as Field,
  type Project,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
} from 'typescript/sync';

/** A longer union is a catalogue, such as that of the error codes, and has a page of its own. */
const LONGEST_UNION = 40;
const DEEPEST = 8;
const INDENT = '    ';
const SELF_EXPLAINING = /^(Pick|Omit|Partial|Required|Readonly|Record|Parameters|Promise)<|^ReturnType<[\w ]+>/;

/** Only data, and a method that takes and returns data, are spelled out. Any other type stays as it is written. */
class NoData extends Error {}

const isComputed = ({ kind, operator, typeArguments }: Node): boolean =>
  kind === SyntaxKind.IndexedAccessType ||
  kind === SyntaxKind.MappedType ||
  operator === SyntaxKind.KeyOfKeyword ||
  (kind === SyntaxKind.TypeReference && typeArguments !== undefined);

export class ComputedTypes {
  readonly #project: Project;
  /** Within another type, an exported one appears by its name. */
  readonly #names = new Map<Type, string>();

  constructor(project: Project, entryPoints: readonly string[]) {
    this.#project = project;
    const { checker, program } = project;
    const modules = entryPoints.map((file) => checker.getSymbolAtLocation(program.getSourceFile(file)));
    for (const symbol of modules.flatMap((module) => checker.getExportsOfModule(module))) {
      const type = checker.getDeclaredTypeOfSymbol(symbol);
      if (type.isObjectType() || type.isUnionType()) this.#names.set(type, symbol.name);
    }
  }

  /** The text of a declaration file, with its computed types spelled out. */
  textOf(file: string): string {
    const source = this.#project.program.getSourceFile(file);
    let text = '';
    let copied = 0;
    const visit = (node: Node): void => {
      // These hold what the compiler has inferred for machines and schemas.
      if (node.kind === SyntaxKind.ImportType || node.kind === SyntaxKind.VariableStatement) return;
      if (node.typeParameters !== undefined) return;
      const spelled = isComputed(node) && !SELF_EXPLAINING.test(node.getText()) ? this.#ofNode(node) : undefined;
      if (spelled === undefined) {
        node.forEachChild(visit);
        return;
      }
      text += source.text.slice(copied, node.getStart());
      const [indent] = text.slice(text.lastIndexOf('\n') + 1).match(/^ */);
      text += spelled.replaceAll('\n', `\n${indent}`);
      copied = node.end;
    };
    visit(source);
    return text + source.text.slice(copied);
  }

  #ofNode(node: Node): string | undefined {
    const type = this.#project.checker.getTypeFromTypeNode(node);
    const { kind } = node.parent;
    try {
      if (kind === SyntaxKind.TypeAliasDeclaration) return this.#spelled(type, 0);
      const [signature] = this.#project.checker.getSignaturesOfType(type, SignatureKind.Call);
      if (kind === SyntaxKind.PropertySignature && signature !== undefined) return this.#function(signature);
      const isOperand = kind === SyntaxKind.ArrayType || kind === SyntaxKind.IntersectionType;
      return isOperand ? this.#operand(type, 0) : this.#named(type, 0);
    } catch (error) {
      if (error instanceof NoData) return undefined;
      throw error;
    }
  }

  #function(signature: Signature): string {
    const { checker } = this.#project;
    const parameters = signature.getParameters().map((parameter) => {
      const type = checker.getTypeOfSymbol(parameter);
      const given = checker.getNonNullableType(type);
      return `${parameter.name}${given === type ? '' : '?'}: ${this.#named(given, 0)}`;
    });
    return `(${parameters.join(', ')}) => ${this.#named(checker.getReturnTypeOfSignature(signature), 0)}`;
  }

  #named(type: Type, depth: number): string {
    return this.#names.get(type) ?? this.#twinOf(type) ?? this.#spelled(type, depth);
  }

  /** Each emitted schema has its own copy of a type that several share, such as `Message`. */
  #twinOf(type: Type): string | undefined {
    if (!type.isObjectType()) return undefined;
    const { checker } = this.#project;
    const isTwin = (other: Type): boolean =>
      checker.isTypeAssignableTo(type, other) &&
      checker.isTypeAssignableTo(other, type) &&
      checker.getPropertiesOfType(type).length === checker.getPropertiesOfType(other).length;
    return [...this.#names].find(([other]) => isTwin(other))?.[1];
  }

  #operand(type: Type, depth: number): string {
    const text = this.#named(type, depth);
    return type.isUnionType() && !this.#names.has(type) ? `(${text})` : text;
  }

  #spelled(type: Type, depth: number): string {
    const { checker } = this.#project;
    if (depth > DEEPEST || type.isErrorType()) throw new NoData();
    if (type.isStringLiteralType()) return `'${type.value}'`;
    if (type.isIntrinsicType() || type.isLiteralType() || type.isTemplateLiteralType())
      return checker.typeToString(type);
    if (type.isUnionType()) return this.#union(type.getTypes(), depth);
    if (checker.isArrayType(type)) return `${this.#operand(checker.getTypeArguments(type)[0], depth + 1)}[]`;
    if (type.getSymbol()?.name === 'Promise')
      return `Promise<${this.#named(checker.getTypeArguments(type)[0], depth)}>`;
    if (!type.isObjectType() && !type.isIntersectionType()) throw new NoData();
    if (checker.getSignaturesOfType(type, SignatureKind.Call).length > 0) throw new NoData();
    const fields = checker.getPropertiesOfType(type).map((field) => this.#field(field, depth + 1));
    const others = checker
      .getIndexInfosOfType(type)
      .map(({ valueType }) => `[key: string]: ${this.#named(valueType, depth + 1)};`);
    if (fields.length + others.length === 0) throw new NoData();
    return `{\n${[...fields, ...others].join('\n').replaceAll(/^/gm, INDENT)}\n}`;
  }

  #union(types: readonly Type[], depth: number): string {
    if (types.length > LONGEST_UNION) throw new NoData();
    const choices = types.map((type) => this.#named(type, depth));
    return choices.join(' | ').replace('false | true', 'boolean');
  }

  #field(field: Field, depth: number): string {
    const { checker } = this.#project;
    const type = checker.getTypeOfSymbol(field);
    const isOptional = (field.flags & SymbolFlags.Optional) !== 0;
    const choices =
      isOptional && type.isUnionType() ? type.getTypes().filter(({ flags }) => flags !== TypeFlags.Undefined) : [type];
    const name = /^\w+$/.test(field.name) ? field.name : `'${field.name}'`;
    const line = `${name}${isOptional ? '?' : ''}: ${this.#union(choices, depth)};`;
    const comment = checker.getDocumentationCommentOfSymbol(field).replaceAll('\n', ' ');
    return comment === '' ? line : `/** ${comment} */\n${line}`;
  }
}
