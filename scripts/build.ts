/** Builds `dist/`: what an installed package runs. Node.js runs no TypeScript below `node_modules`. */
import { execFileSync } from 'node:child_process';
import { cpSync, globSync, rmSync } from 'node:fs';
import { buildSync } from 'esbuild';
import { writeProject } from '../src/provider/server/project.ts';

const remove = (folder: string): void => rmSync(folder, { recursive: true, force: true });

remove('dist');
execFileSync('tsc', ['-p', 'tsconfig.build.json'], { stdio: 'inherit' });
for (const folder of ['provider/migrations', 'inspector/page']) {
  cpSync(`src/${folder}`, `dist/${folder}`, { recursive: true });
}
remove('dist/worker');
await writeProject('dist/worker');
// The demo needs a checkout.
const entryPoints = globSync('examples/*.ts', { exclude: ['examples/demo.ts'] });
buildSync({ entryPoints, outdir: 'dist/examples', target: 'node20' });
