/** Writes down channels as joined: join-child.ts <root> <space> <agent> <head> <count>. Begins when it is told to. */
import { JoinedChannels } from '../../src/services/local/workspace/joined-channels.ts';

const [root = '', space = '', actor = '', head = '', count = '0'] = process.argv.slice(2);
const joined = new JoinedChannels({ root, space }, { owner: 'local', actor, uid: 'u'.repeat(26) });
process.once('message', async () => {
  for (let n = 0; n < Number(count); n++) await joined.add(`${head}.${n}`);
  process.disconnect();
});
process.send?.('ready');
