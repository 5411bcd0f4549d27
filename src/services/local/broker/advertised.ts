/**
 * The remembered addresses of `cotal up --advertise`: `<root>/.cotal/broker/advertise.json`. They are not in `mesh.json`,
 * because earlier versions refuse a field there that they do not know.
 */
import { join } from 'node:path';
import { z } from 'zod';
import type { AdvertisedAddress } from '../../../domain/servers.ts';
import { readJsonFile, writeAtomic } from '../workspace/files.ts';
import { brokerFolder } from '../workspace/workspace.ts';

const addressSchema = z.object({ host: z.string().min(1), port: z.int().min(1).max(65_535).exactOptional() });
const fileSchema = z.object({ version: z.literal(1), addresses: z.array(addressSchema) });

const pathOf = (root: string): string => join(brokerFolder(root), 'advertise.json');

/** @throws Plane3Error `file.unreadable` */
export const advertisedAddresses = (root: string): readonly AdvertisedAddress[] =>
  readJsonFile(pathOf(root), fileSchema)?.addresses ?? [];

export const saveAdvertised = (root: string, addresses: readonly AdvertisedAddress[]): void =>
  writeAtomic(pathOf(root), `${JSON.stringify({ version: 1, addresses })}\n`);
