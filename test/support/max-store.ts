import { MIB } from '../../src/domain/sizes.ts';
import { readSettings, saveSettings } from '../../src/services/local/broker/saved-settings.ts';
import { connectOnce } from '../../src/services/nats/connection/connect.ts';
import { withStorage } from '../../src/services/storage/storage-connection.ts';
import { limitOnce } from '../../src/services/storage/store-limit.ts';
import type { RunningMesh } from './running-mesh.ts';

/** Does what `cotal up --max-store` does to a running mesh, without a process. 0 is `off`. */
export async function setMaxStore({ ws, url, station }: RunningMesh, mib: number): Promise<void> {
  const settings = readSettings(ws.root);
  saveSettings(ws.root, { ...settings, spaces: { main: { ...settings.spaces.main, maxStore: mib * MIB } } });
  const timeoutMs = 30_000;
  const dial = (credential) => connectOnce({ url, name: 'test', credential, timeoutMs });
  const hasManager = ws.recorded('manager') !== undefined;
  await withStorage({ keys: station.keys, timeoutMs, dial }, (broker) =>
    limitOnce({ root: ws.root, space: 'main' }, broker, hasManager),
  );
}
