/** What is installed is what was locked, and runs nothing at its installation but what package.json allows. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

interface Locked {
  readonly link?: boolean;
  readonly dev?: boolean;
  readonly resolved?: string;
  readonly integrity?: string;
  readonly hasInstallScript?: boolean;
}
const read = (file: string) => JSON.parse(readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8'));
const { packages } = read('package-lock.json') as { packages: Record<string, Locked> };
const { allowScripts } = read('package.json') as { allowScripts: Record<string, boolean> };
/** Without the folders of this repository and the links to them. */
const installed = Object.entries(packages).filter(([path, { link }]) => path.includes('node_modules/') && !link);
const nameOf = (path: string) => path.slice(path.lastIndexOf('node_modules/') + 'node_modules/'.length);

it('every dependency is locked by a checksum', () => {
  expect(installed.length).toBeGreaterThan(0);
  expect(installed.filter(([, { integrity = '' }]) => !integrity.startsWith('sha512-'))).toEqual([]);
});

it('the dependencies that have install scripts are the same as those listed under allowScripts in package.json', () => {
  const running = installed.filter(([, { hasInstallScript }]) => hasInstallScript === true);
  expect(running.map(([path]) => nameOf(path)).sort()).toEqual(Object.keys(allowScripts).sort());
});

it('the lockfile names no registry', () => {
  expect(installed.filter(([, { resolved }]) => resolved !== undefined)).toEqual([]);
});

it('of the development tools, npm start installs only esbuild, in the version that npm ci installs', () => {
  const [root, tools] = [read('package.json'), read('tools/package.json')];
  const names = Object.keys({ ...root.devDependencies, ...tools.devDependencies });
  const kept = installed.filter(([path, { dev }]) => !dev && names.includes(path.replace('node_modules/', '')));
  expect(kept.map(([path]) => nameOf(path))).toEqual(['esbuild']);
  expect(root.devDependencies).toMatchObject(tools.dependencies);
});
