/** Before the tests that need a broker: finds or downloads one nats-server for all of them, whatever their home is. */
import { findNatsServer } from '../../src/services/local/nats-binary.ts';

export default async function shareNatsServer(): Promise<void> {
  const { path } = await findNatsServer({ progress: (line) => process.stderr.write(`• ${line}\n`) });
  process.env.COTAL_NATS_SERVER = path;
}
