/**
 * Parameters of tools. Applications rewrite a schema before their model sees it: they remove bounds and defaults, allow
 * null for what is optional, and add parameters of their own. Some also send every value as text, or every text of digits
 * as a number, which their model cannot correct. Whatever a model is offered then must work.
 */
import { z } from 'zod';
import { excerpt } from '../../domain/excerpt.ts';
import { withExactId } from './spelled-ids.ts';

/** Gemini CLI adds this to every tool, for its own scheduler, and passes it on. */
const ADDED = ['wait_for_previous'];

/** The tools reach only the mesh. Codex asks its user before each call of a tool that does not say so. */
export const WRITES = { destructiveHint: false, openWorldHint: false };
export const READS = { readOnlyHint: true, openWorldHint: false };

/** A call that works through a backlog answers after this long, because applications give up after a minute. */
export const WORK_MS = 40_000;

const LONGEST_LIST = 1_000;
const FAULTS_NAMED = 10;

/** Converts a value that an application has sent. Undefined means not given; what cannot be converted is left to be refused. */
type Conversion = (value: unknown) => unknown;

/** A larger number has lost digits on its way. */
const asText: Conversion = (value) =>
  typeof value === 'boolean' || (typeof value === 'number' && Math.abs(value) <= Number.MAX_SAFE_INTEGER)
    ? String(value)
    : value;

const fromJson: Conversion = (value) => {
  if (typeof value !== 'string') return value;
  if (value.trim() === '') return undefined;
  try {
    return JSON.parse(value.replace(/^\s*(true|false)\s*$/i, (word) => word.toLowerCase())) ?? undefined;
  } catch {
    return value;
  }
};

/** All lists are of texts. A single text is a list of one. */
const asList: Conversion = (value) => {
  const list = fromJson(value);
  return list === undefined ? undefined : (Array.isArray(list) ? list : [value]).map(asText);
};

/** By the type that the schema offers to the model. */
const CONVERSIONS: Record<string, Conversion> = { string: asText, array: asList };

/** For a post's number, which may have the `#` that it is printed with. */
export const asPostNumber: Conversion = (value) =>
  typeof value === 'string' ? value.replace(/^\s*#(?=\d)/, '') : value;

/** For a post's id, in whose place a number means the post with that number. A number that no post can have is refused. */
export const asPostName: Conversion = (value) => {
  if (typeof value !== 'number') return value;
  return Number.isSafeInteger(value) && value > 0 ? `#${value}` : Number.NaN;
};

/** For a text in whose place models fill in 0 if they do not mean it. */
export const unlessZero: Conversion = (value) => (value === 0 ? undefined : value);

/** Likewise, where the text "0" has no meaning either. */
export const unlessAnyZero: Conversion = (value) =>
  typeof value !== 'object' && String(value).trim() === '0' ? undefined : value;

/**
 * Other unknown parameters are refused by name, because they are mostly misspelled.
 * @param special Conversions that come before the one for the parameter's type.
 */
export function parameters<Shape extends z.ZodRawShape>(
  shape: Shape,
  special: { readonly [Name in keyof Shape]?: Conversion } = {},
) {
  const schema = z.strictObject(shape);
  const convert = (name: string, sent: unknown): unknown => {
    if (sent === null || ADDED.includes(name)) return undefined;
    const field = Object.hasOwn(shape, name) ? shape[name] : undefined;
    if (field === undefined) return sent;
    const { type } = z.toJSONSchema(field, { io: 'input' });
    return (CONVERSIONS[String(type)] ?? fromJson)(special[name] ? special[name](sent) : sent);
  };
  return z.preprocess((given, context) => {
    const converted = Object.entries(given ?? {}).map(([name, sent]) => [name, convert(name, withExactId(name, sent))]);
    const input = Object.fromEntries(converted.filter(([, value]) => value !== undefined));
    // The schema's own refusal would name every wrong item, and quote every unknown name in full.
    for (const { path, message } of faultsOf(schema, input).slice(0, FAULTS_NAMED)) {
      context.addIssue({ code: 'custom', path, message: excerpt(message) });
    }
    return input;
  }, schema);
}

/** Checks the length of a list before its items, because each wrong item takes memory. */
function faultsOf(schema: z.ZodObject, input: Record<string, unknown>): { path: PropertyKey[]; message: string }[] {
  const long = Object.keys(schema.shape).find(
    (name) => Array.isArray(input[name]) && input[name].length > LONGEST_LIST,
  );
  if (long !== undefined) return [{ path: [long], message: `a list may have at most ${LONGEST_LIST} items` }];
  return schema.safeParse(input).error?.issues ?? [];
}

/** Without the bounds of a safe integer, which a model would take for those of the parameter. */
export const integer = z.int().meta({ minimum: undefined, maximum: undefined });

/** A number beyond a bound counts as that bound. */
export const within = (number: z.ZodNumber, least: number, most: number, usual: number, about: string) =>
  number
    .default(usual)
    .describe(`${about}: ${least} to ${most}, default ${usual}`)
    .transform((value) => Math.min(Math.max(value, least), most));
