/** Binds the machine `adoption` to a workspace, a backup and the servers on which its space lives. */

import { mkdirSync } from 'node:fs';
import { describeError, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { parseSpace } from '../../domain/names.ts';
import { adoptionMachine, type WorkspaceState } from '../../machines/launcher/adoption.machine.ts';
import { keyring } from '../../services/keys/keyring.ts';
import type { Servers } from '../../services/keys/system.ts';
import { recordMeshLocked } from '../../services/local/broker/mesh-registry.ts';
import { readSettings, saveSettings } from '../../services/local/broker/saved-settings.ts';
import { spaceKeys } from '../../services/local/keys/auth-store.ts';
import { checkOwnCertificate } from '../../services/local/keys/own-certificate.ts';
import { SECRET_FOLDER } from '../../services/local/workspace/files.ts';
import { cotalFolder, hideFromGit } from '../../services/local/workspace/workspace.ts';
import type { Manifest } from '../backup/archive.ts';
import { abandonRestore, hasOtherKeys, hasSpace, readRestoring, writeFiles } from '../backup/workspace.ts';
import { brokerOfRoot, meshElsewhere } from '../broker-of-root.ts';
import { Steps } from '../steps.ts';
import { dialOf, livingSettings } from './servers.ts';

export interface AdoptOptions {
  readonly root: string;
  readonly manifest: Manifest;
  readonly servers: string[];
  /** Whether to demand TLS even if the backup did not. */
  readonly tls: boolean;
  readonly caFile?: string;
  progress(step: string): void;
  warn(line: string): void;
  updateAgents(dial: ReturnType<typeof dialOf>): Promise<unknown>;
}

const NO_RETENTION =
  '! --retain is off: if it was raised since the backup, its old value would remove history. Set it with "cotal up --detach --retain".';

export async function adopt(options: AdoptOptions): Promise<void> {
  const { root, manifest, servers, progress } = options;
  const workspace = { root, space: parseSpace(manifest.space) };
  const kept = readSettings(root);
  const { caFile = kept?.caFile } = options;
  const tls = options.tls || manifest.settings.tls;
  let settings: MeshSettings = { ...manifest.settings, version: 2, servers, tls, ...(caFile && { caFile }) };
  checkOwnCertificate(settings);
  const living = (): Servers => ({ ...workspace, settings });
  const steps = new Steps();
  const writing = (step: string, work: () => unknown) =>
    steps.do<undefined>(async () => {
      progress(step);
      try {
        await work();
      } catch (error) {
        throw new Plane3Error('adopt.failed', { step, reason: describeError(error).message }, { cause: error });
      }
    });
  await steps.run(
    adoptionMachine.provide({
      actors: {
        readWorkspace: steps.ask(async () => ({ type: 'workspace.read', state: stateOf(options, kept) })),
        askServers: steps.do(async () => {
          progress('asking the servers');
          const found = await livingSettings(manifest, settings);
          const { retainMs, ...limits } = { ...manifest.settings.spaces, ...kept?.spaces }[workspace.space] ?? {};
          if (retainMs) options.warn(NO_RETENTION);
          const layout = { ...limits, ...found.spaces[workspace.space] };
          settings = { ...kept, ...found, spaces: { ...kept?.spaces, [workspace.space]: layout } };
        }),
        abandonRestore: writing('abandoning the restore', () => abandonRestore(root, manifest, settings)),
        unpackKeys: writing('writing the keys', () => {
          mkdirSync(cotalFolder(root), { recursive: true, mode: SECRET_FOLDER });
          hideFromGit(root);
          writeFiles(root, { ...manifest, settings }, settings, { withAgents: false });
        }),
        saveSettings: writing('saving the settings', () => saveSettings(root, settings)),
        mergeRevocations: writing('merging the revocations', () =>
          keyring({ ...workspace, dial: dialOf(living()) }).sync(),
        ),
        updateAgents: writing('updating the credentials of agents', () => options.updateAgents(dialOf(living()))),
        recordMesh: writing('recording the mesh', async () => {
          const accountKey = (await spaceKeys({ ...workspace, create: false })).account.publicKey;
          const { durability } = settings;
          await recordMeshLocked({
            record: { ...workspace, ...dialOf(living()), durability, accountKey, updatedAt: Date.now() },
          });
        }),
      },
    }),
  );
}

/** @throws Plane3Error `adopt.occupied` */
function stateOf({ root, manifest, servers }: AdoptOptions, kept: MeshSettings | undefined): WorkspaceState {
  const workspace = { root, space: manifest.space };
  const occupied = (what: string) => new Plane3Error('adopt.occupied', { ...workspace, what });
  if (hasOtherKeys(root, manifest)) throw occupied('keys that are not those of this backup');
  const restoring = readRestoring(workspace);
  const inUse = Object.keys(kept?.spaces ?? {}).filter((space) => readRestoring({ root, space }) === undefined);
  if (restoring?.loaded.length) throw occupied('a restore that has loaded streams');
  if (meshElsewhere(root) !== undefined) throw occupied('a mesh that runs in another container');
  if (brokerOfRoot(root) || (inUse.length > 0 && kept?.servers === undefined)) throw occupied('a broker of its own');
  if (inUse.some((space) => space !== workspace.space) && !kept?.servers?.some((url) => servers.includes(url)))
    throw occupied('spaces on other servers');
  return restoring ? 'restoring' : hasSpace(workspace) ? 'keyed' : 'empty';
}
