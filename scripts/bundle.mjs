// Bundles one command for `bin/short.cjs`. Libraries stay outside, and nothing is minified: a stack trace names the
// functions, and a comment above each part names its file.
import { readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { build } from 'esbuild';

/** Gives each file the `import.meta` that it has outside of the bundle. */
const META = `"use strict";
function metaOf(path) {
  const file = require("node:path").join(__dirname, path);
  return { url: require("node:url").pathToFileURL(file).href, dirname: require("node:path").dirname(file) };
}`;

/** Returns the text for `outfile`. Its first line lists the files in it, each with the time of its last change. */
export async function bundle(root, entry, command, outfile) {
  const inputs = { 'scripts/bundle.mjs': statSync(join(root, 'scripts/bundle.mjs')).ctimeMs };
  const load = ({ path }) => {
    inputs[relative(root, path)] = statSync(path).ctimeMs;
    const meta = `metaOf(${JSON.stringify(relative(dirname(outfile), path))})`;
    return { contents: readFileSync(path, 'utf8').replaceAll('import.meta', meta), loader: 'default' };
  };
  // The list of commands imports the file of each: `agent-add.ts` for `cotal agent add`.
  const leaveOutOthers = ({ importer, kind, path }) => {
    const isCommand = kind === 'dynamic-import' && basename(importer).startsWith('commands.');
    return isCommand && basename(path).split(/[-.]/)[0] !== command ? { external: true } : undefined;
  };
  const setup = ({ onLoad, onResolve }) => {
    onResolve({ filter: /^\.\/\w+\// }, leaveOutOthers);
    onLoad({ filter: /\.c?[jt]s$/ }, load);
  };
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [join(root, entry)],
    bundle: true,
    packages: 'external',
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    supported: { 'dynamic-import': false },
    banner: { js: META },
    plugins: [{ name: 'command', setup }],
    logLevel: 'silent',
    write: false,
  });
  return `// ${JSON.stringify(inputs)}\n${outputFiles[0].text}`;
}
