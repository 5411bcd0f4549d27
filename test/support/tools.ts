/** The packages that `npm ci` leaves out. */
import { existsSync, readFileSync } from 'node:fs';

const at = (path: string): URL => new URL(`../../${path}`, import.meta.url);

export const TOOLS = Object.keys(JSON.parse(readFileSync(at('tools/package.json'), 'utf8')).devDependencies);

/** The package of tools/package.json that an import names, if any. */
export const toolOf = (specifier: string): string | undefined =>
  TOOLS.find((name) => specifier === name || specifier.startsWith(`${name}/`));

/** @throws with the command that installs it, if the import names a tool that is missing. */
export function requireTool(specifier: string): void {
  const tool = toolOf(specifier);
  if (tool === undefined || existsSync(at(`node_modules/${tool}`))) return;
  throw new Error(`This test needs ${tool}, which "npm ci" leaves out. Run: node scripts/bootstrap.mjs --tools`);
}
