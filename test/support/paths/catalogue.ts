import { existsSync, globSync } from 'node:fs';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type CatalogueEntry, catalogue, pathOf } from '../../../src/machines/catalogue.ts';
import type { AnySamples } from './samples.ts';

/** Which machines are tested: what the catalogue lists, the files that exist, and the samples beside them. */

const root = new URL('../../../', import.meta.url);

const samplesFile = (name: string): URL => new URL(`test/paths/${pathOf(name)}.samples.ts`, root);

/** The samples of a machine, from `test/paths/<part>/<name>.samples.ts`; undefined when there is no such file. */
export async function samplesFor({ name }: CatalogueEntry): Promise<AnySamples | undefined> {
  const file = samplesFile(name);
  if (!existsSync(file)) return undefined;
  const { samples } = (await import(file.href)) as { samples?: AnySamples };
  if (samples === undefined) throw new Error(`test/paths/${pathOf(name)}.samples.ts exports no \`samples\``);
  return samples;
}

/** What is missing: a machine file that is not in the catalogue, an entry without samples or without its test. */
export function untested(entries: readonly CatalogueEntry[] = catalogue): string[] {
  const files = globSync('src/machines/**/*.machine.ts', { cwd: fileURLToPath(root) }).map((file) =>
    basename(file, '.machine.ts'),
  );
  const names = entries.map(({ name }) => name);
  return [
    ...files.filter((file) => !names.includes(file)).map((file) => `the machine ${file} is not in the catalogue`),
    ...names
      .filter((name) => !files.includes(name))
      .map((name) => `the catalogue lists "${name}", which has no machine file`),
    ...names.filter((name) => !existsSync(samplesFile(name))).map((name) => `${name} has no samples`),
    ...names
      .filter((name) => !existsSync(new URL(`test/paths/${pathOf(name)}.test.ts`, root)))
      .map((name) => `${name} has no test: test/paths/${pathOf(name)}.test.ts with \`testPaths('${name}', samples)\``),
  ];
}
