/**
 * Before the tests that need a broker: one nats-server for all of them, whatever their home is. One that the user has
 * serves; otherwise it is downloaded into the checkout.
 */
import { resolve } from 'node:path';
import { findNatsServer } from '../../src/services/local/broker/nats-binary.ts';

export default async function shareNatsServer(): Promise<void> {
  const own = await findNatsServer({ sources: ['env', 'path', 'home'] }).catch(() => undefined);
  const env = { ...process.env, COTAL_HOME: resolve('node_modules/.cache/plane3-home') };
  const { path } = own ?? (await findNatsServer({ env, progress: (line) => process.stderr.write(`• ${line}\n`) }));
  process.env.COTAL_NATS_SERVER = path;
}
