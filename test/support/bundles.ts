/** Before the groups that use `from-bundle.cjs`. A daemon that made its own bundle would start late, and keep esbuild as a child. */
import { execFileSync } from 'node:child_process';
import { COMMANDS } from './from-bundle.cjs';

export default function makeBundles(): void {
  // Each group calls this.
  if (process.env.PLANE3_HAS_BUNDLES) return;
  process.env.PLANE3_HAS_BUNDLES = '1';
  for (const command of COMMANDS) execFileSync(process.execPath, ['bin/short.cjs', command, '--help']);
}
