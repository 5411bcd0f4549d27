/**
 * The remembered addresses of `--http` and `--manager-http`: `<root>/.cotal/http.<key>.json`. They are not in `mesh.json`,
 * because running processes of earlier versions read that again and again, and refuse a field that they do not know.
 */
import { createServer } from 'node:net';
import { join } from 'node:path';
import { z } from 'zod';
import { spaceKey } from '../../../domain/names.ts';
import type { HostPort } from '../../../domain/servers.ts';
import { readJsonFile, writeAtomic } from './files.ts';
import { cotalFolder } from './workspace.ts';

const addressSchema = z.object({ host: z.string().min(1), port: z.int().min(0).max(65_535) }).optional();
const fileSchema = z.object({ version: z.literal(1), delivery: addressSchema, manager: addressSchema });

export type AskedHttp = HostPort | 'off' | undefined;

export interface HttpAddresses {
  readonly delivery: HostPort | undefined;
  readonly manager: HostPort | undefined;
  /** Saves what was asked for. */
  remember(): void;
}

/** An address that is not asked for is the remembered one. @throws Plane3Error `file.unreadable` */
export function httpAddresses(
  { root, space }: { root: string; space: string },
  asked: { readonly delivery?: AskedHttp; readonly manager?: AskedHttp },
): HttpAddresses {
  const path = join(cotalFolder(root), `http.${spaceKey(space)}.json`);
  const kept = readJsonFile(path, fileSchema);
  const [delivery, manager] = (['delivery', 'manager'] as const).map((what) =>
    asked[what] === 'off' ? undefined : (asked[what] ?? kept?.[what]),
  );
  const remember = (): void => {
    if (asked.delivery ?? asked.manager) writeAtomic(path, `${JSON.stringify({ version: 1, delivery, manager })}\n`);
  };
  return { delivery, manager, remember };
}

/** The error code of listening there, such as EADDRINUSE; undefined if that works. */
export const whyTaken = (address: HostPort): Promise<string | undefined> =>
  new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen(address, () => server.close(() => resolve(undefined)));
  });
