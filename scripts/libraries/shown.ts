/** How a declaration is printed on a reference page. */

const JSDOC = /^( *)\/\*\*\s+(?:\* )?(.*?)\s*\*\/$/gms;
const READONLY_FIELD = /^( *)readonly (?=\w+(\??:| =))/gm;
const UNDEFINED_OF_OPTIONAL_FIELD = /^( *\w+\?: (?:(?!=>).)*) \| undefined;$/gm;

function asLineComments(_comment: string, indent: string, text: string): string {
  const lines = text.split(/\n *\* ?/);
  return lines.map((line) => `${indent}// ${line}`.trimEnd()).join('\n');
}

/** The declaration without the marks that only the compiler needs. */
export const asShown = (declaration: string): string =>
  declaration
    .replace(/^( {4})+/gm, (indent) => indent.slice(indent.length / 2))
    .replace(JSDOC, asLineComments)
    .replace(READONLY_FIELD, '$1')
    .replace(UNDEFINED_OF_OPTIONAL_FIELD, '$1;');

/** A field as one line, without its semicolon. */
export const asOneLine = (field: string): string =>
  asShown(field.replace(JSDOC, '').replace(/\s+/g, ' '))
    .replace(/\breadonly (?=\w+\??:)/g, '')
    .replace(/^get (\w+)\(\)/, '$1')
    .replace(/;(?= }|$)/g, '');
