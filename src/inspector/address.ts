/**
 * The address of a process's inspector, in `<root>/.cotal/inspect.<what>.<key>.json`. Only its owner can read the file,
 * because it contains the token. Readers check that the process still runs before they use it.
 */
import { join } from 'node:path';
import { z } from 'zod';
import { isSame } from '../domain/launcher/process-record.ts';
import { spaceKey } from '../domain/names.ts';
import { inspectProcess, startOf } from '../services/local/processes/processes.ts';
import { readJsonFile, SECRET_FILE, writeAtomic } from '../services/local/workspace/files.ts';
import { cotalFolder } from '../services/local/workspace/workspace.ts';
import { rmSync } from '../services/local/workspace/workspace-fs.ts';

/** The processes that can be inspected. */
export const inspected = ['delivery', 'manager', 'up', 'provider', 'hosted'] as const;
export type Inspected = (typeof inspected)[number];

export interface AddressName {
  readonly root: string;
  readonly what: Inspected;
  readonly space: string;
}

const addressSchema = z.object({
  pid: z.number().int().positive(),
  start: z.string(),
  port: z.number().int().positive(),
  token: z.string().min(1),
});
export type Address = z.infer<typeof addressSchema>;

export const addressPath = ({ root, what, space }: AddressName): string =>
  join(cotalFolder(root), `inspect.${what}.${spaceKey(space)}.json`);

export function writeAddress(name: AddressName, { port, token }: { port: number; token: string }): void {
  const address: Address = { pid: process.pid, start: startOf(process.pid), port, token };
  writeAtomic(addressPath(name), `${JSON.stringify(address)}\n`, SECRET_FILE);
}

/** Deletes the address file if it still belongs to this process. */
export function removeAddress(name: AddressName): void {
  const path = addressPath(name);
  if (readJsonFile(path, addressSchema)?.pid === process.pid) rmSync(path, { force: true });
}

/** The address of a running process; undefined if it has ended. */
export function readAddress(name: AddressName): Address | undefined {
  const address = readJsonFile(addressPath(name), addressSchema);
  return address !== undefined && isSame(address, inspectProcess(address.pid)) ? address : undefined;
}

export const urlOf = ({ port, token }: Pick<Address, 'port' | 'token'>): string => `http://127.0.0.1:${port}/${token}/`;
