// Builds `dist/`: what an installed package runs. Node.js runs no TypeScript below `node_modules`.
import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { buildSync } from 'esbuild';
import { bundle } from './bundle.mjs';

const remove = (folder) => rmSync(folder, { recursive: true, force: true });

remove('dist');
// Each further checker would infer the types of the same machines again.
const tsc = ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json', '--checkers', '1'];
execFileSync(process.execPath, tsc, { stdio: 'inherit' });
for (const path of [
  'provider/migrations',
  'provider/storage/after-restore.sql',
  'inspector/page',
  'services/log/load-pino.cjs',
  'connectors/session/plugin',
  'connectors/session/hook.cjs',
]) {
  cpSync(`src/${path}`, `dist/${path}`, { recursive: true });
}
// Those that scripts call in loops. A bundle has half a megabyte.
for (const command of ['post', 'ask', 'inbox']) {
  const file = resolve(`dist/${command}.cjs`);
  writeFileSync(file, await bundle(resolve('.'), 'dist/cli/cotal.js', command, file));
}
remove('dist/worker');
const { writeProject } = await import('../dist/provider/server/project.js');
await writeProject('dist/worker', resolve('src/provider/cloudflare'));
// The demo and the review need a checkout.
const examples = readdirSync('examples').filter(
  (name) => name.endsWith('.ts') && !['demo.ts', 'review.ts'].includes(name),
);
buildSync({ entryPoints: examples.map((name) => `examples/${name}`), outdir: 'dist/examples', target: 'node26' });
