/** Plants a fault while a source file is loaded, so no file is changed. The processes of a test import this file first. */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

export interface Edit {
  readonly file: string;
  readonly original: string;
  readonly mutated: string;
}

/** False once the source has changed so that the edit names no place, or several. */
export const canPlant = ({ file, original }: Edit): boolean => readFileSync(file, 'utf8').split(original).length === 2;

/** The environment of a process that has the fault, as do all that it starts. */
export const planted = (edit: Edit) => ({
  ...process.env,
  PLANTED_EDIT: JSON.stringify(edit),
  NODE_OPTIONS: `--import=${import.meta.url}`,
  NO_COLOR: '1',
});

if (process.env.PLANTED_EDIT !== undefined) {
  const { file, original, mutated }: Edit = JSON.parse(process.env.PLANTED_EDIT);
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      return url.endsWith(file)
        ? { ...loaded, source: String(loaded.source).replace(original, () => mutated) }
        : loaded;
    },
  });
}
