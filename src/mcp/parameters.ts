/**
 * Parameters of tools. Applications rewrite a schema before their model sees it: they remove bounds and defaults, allow
 * null for what is optional, and add parameters of their own. Whatever a model is offered then must work.
 */
import { z } from 'zod';

/** Gemini CLI adds this to every tool, for its own scheduler, and passes it on. */
const ADDED = ['wait_for_previous'];

/** The tools reach only the mesh. Codex asks its user before each call of a tool that does not say so. */
export const WRITES = { destructiveHint: false, openWorldHint: false };
export const READS = { readOnlyHint: true, openWorldHint: false };

/** A call that works through a backlog answers after this long, because applications give up after a minute. */
export const WORK_MS = 40_000;

/** Other unknown parameters are refused by name, because they are mostly misspelled. */
export const parameters = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.preprocess(
    (given) =>
      Object.fromEntries(
        Object.entries(given ?? {}).filter(([name, value]) => value !== null && !ADDED.includes(name)),
      ),
    z.strictObject(shape),
  );

/** Without the bounds of a safe integer, which a model would take for those of the parameter. */
export const integer = z.int().meta({ minimum: undefined, maximum: undefined });

/** A number beyond a bound counts as that bound. */
export const within = (number: z.ZodNumber, least: number, most: number, usual: number, about: string) =>
  number
    .default(usual)
    .describe(`${about}: ${least} to ${most}, default ${usual}`)
    .transform((value) => Math.min(Math.max(value, least), most));
