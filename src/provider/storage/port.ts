/**
 * The storage port of the provider plane. It follows what Cloudflare D1 offers: at most 100 parameters per statement,
 * atomic batches, no interactive transactions, rows as plain objects. A list is passed as one JSON parameter
 * (`json_each`); RETURNING tells which rows changed.
 *
 * Its methods reject with a Plane3Error:
 *
 * - `storage.conflict`: a unique row already exists. This is expected, and nothing of the batch is stored.
 * - `storage.parameters`: a statement has too many parameters, which is a bug.
 * - `storage.failed`: anything else. It is unknown whether the statements took effect.
 */
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';

export type Value = string | number | null;

export interface Statement {
  readonly sql: string;
  readonly params: readonly Value[];
}

export type Row = Readonly<Record<string, Value>>;

export interface Storage {
  /** Runs one reading statement and returns its rows. */
  query(statement: Statement): Promise<readonly Row[]>;
  /**
   * Runs all statements in order in one transaction and returns the rows of each.
   * @param options `mayBeLost`: a power cut may undo it, so it need not wait for the disk.
   */
  batch(
    statements: readonly Statement[],
    options?: { readonly mayBeLost: boolean },
  ): Promise<readonly (readonly Row[])[]>;
}

const MAX_PARAMETERS = 100;

/**
 * Builds a statement from a template. A value becomes `?` and the next parameter, since D1 has no named parameters. Another
 * statement is inserted as a fragment, with its own parameters.
 */
export function sql(texts: TemplateStringsArray, ...inserted: readonly (Value | Statement)[]): Statement {
  const parts = inserted.map((each) =>
    typeof each === 'object' && each !== null ? each : { sql: '?', params: [each] },
  );
  return {
    sql: texts.map((text, at) => text + (parts[at]?.sql ?? '')).join(''),
    params: parts.flatMap(({ params }) => params),
  };
}

/** Encodes a list as one parameter, which the statement reads with `json_each`. */
export const listed = (values: readonly unknown[]): string => JSON.stringify(values);

export function assertParameters(statements: readonly Statement[]): void {
  for (const { params } of statements)
    if (params.length > MAX_PARAMETERS)
      throw new Plane3Error('storage.parameters', { count: params.length, most: MAX_PARAMETERS });
}

/** Classifies a database driver's error. */
export function storageError(error: unknown): Plane3Error {
  if (error instanceof Plane3Error) return error;
  const reason = messageOf(error);
  const code = /UNIQUE constraint|PRIMARY KEY constraint/i.test(reason) ? 'storage.conflict' : 'storage.failed';
  return new Plane3Error(code, { reason }, { cause: error });
}

export const isConflict = (error: unknown): boolean =>
  error instanceof Plane3Error && error.code === 'storage.conflict';

/** Reads a column as a number. NULL and other types give `undefined`. */
export const numberIn = (row: Row | undefined, column: string): number | undefined => {
  const value = row?.[column];
  return typeof value === 'number' ? value : undefined;
};

/** Reads a column as text. NULL gives `undefined`. */
export const textIn = (row: Row | undefined, column: string): string | undefined => {
  const value = row?.[column];
  return value === null || value === undefined ? undefined : String(value);
};
