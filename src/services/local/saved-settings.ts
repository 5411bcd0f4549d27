/** The settings that `cotal up` has saved for the mesh of a workspace: `<root>/.cotal/broker/mesh.json`. */
import { join } from 'node:path';
import { type MeshSettings, settingsSchema } from '../../domain/launcher/mesh-settings.ts';
import { readJsonFile, writeAtomic } from './files.ts';
import { brokerFolder } from './workspace.ts';

const settingsPath = (root: string): string => join(brokerFolder(root), 'mesh.json');
export const readSettings = (root: string): MeshSettings | undefined =>
  readJsonFile(settingsPath(root), settingsSchema);
export const saveSettings = (root: string, settings: MeshSettings): void =>
  writeAtomic(settingsPath(root), `${JSON.stringify(settings, undefined, 2)}\n`);
