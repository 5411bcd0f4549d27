/**
 * `npm run generate -- libraries` writes a reference page for each entry point, from the declarations that tsc emits.
 * `libraries/outlines.ts` has the order of each page, and the doc comments have its text.
 * TypeDoc and API Extractor need TypeScript 6 or earlier.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { API } from 'typescript/sync';
import manifest from '../package.json' with { type: 'json' };
import { ComputedTypes } from './libraries/computed-types.ts';
import { pagesOf } from './libraries/entries.ts';
import { markdownOf } from './libraries/markdown.ts';
import { generate } from './pages.ts';

/** Rewrites the declaration files that the entry points reach. */
function spellOutTypes(folder: string, files: readonly string[]): void {
  const config = join(folder, 'tsconfig.json');
  symlinkSync(resolve('node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ type: 'module' }));
  writeFileSync(config, JSON.stringify({ extends: resolve('tsconfig.json'), files, include: [] }));
  const compiler = new API({ cwd: folder });
  try {
    const [project] = compiler.createSnapshot({ openProjects: [config] }).getProjects();
    const computed = new ComputedTypes(project, files);
    const ours = project.program
      .getSourceFileNames()
      .filter((file) => file.startsWith(folder) && !file.includes('/node_modules/'));
    for (const file of ours) writeFileSync(file, computed.textOf(file));
  } finally {
    compiler.close();
  }
}

const folder = mkdtempSync(join(tmpdir(), 'plane3-declarations-'));
try {
  const flags = ['--emitDeclarationOnly', '--stripInternal', '--checkers', '1', '--outDir', folder];
  execFileSync('tsc', ['-p', 'tsconfig.build.json', ...flags], { stdio: 'inherit' });
  const entryPoints = Object.entries(manifest.exports).map(([path, { types }]) => ({
    library: join(manifest.name, path),
    file: join(folder, relative('dist', types)),
  }));
  spellOutTypes(
    folder,
    entryPoints.map(({ file }) => file),
  );
  const pages = pagesOf(new Map(entryPoints.map(({ library, file }) => [library, file])));
  generate(pages.map((page) => [`docs/reference/${page.file}`, () => markdownOf(page, pages)]));
} finally {
  rmSync(folder, { recursive: true, force: true });
}
