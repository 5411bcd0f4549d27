/** What commands do about the files with keys or private messages that they leave behind. */
import { existsSync } from 'node:fs';
import { keepFromGit } from '../../services/local/keys/git.ts';
import type { Output } from './output.ts';

export const MESSAGES = 'private messages';

/** Keeps those of the files that exist from git, and warns once for all of them. */
export function keepPrivate(out: Output, files: readonly string[], secrets?: string): void {
  const [warning] = files.filter(existsSync).flatMap((file) => keepFromGit(file, secrets) ?? []);
  if (warning !== undefined) out.remark(warning);
}

/** Says that an older backup has a second name now, and keeps that name from git. */
export function reportKept(out: Output, { path, why }: { path: string; why: string }, secrets?: string): void {
  out.remark(`! the older backup ${why}, so it is kept as ${path}`);
  keepPrivate(out, [path], secrets);
}
