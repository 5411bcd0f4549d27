/** A worker that the post `poison` kills. Its arguments: the broker, and the file of its credential. */
import { readFileSync } from 'node:fs';
import { connectAgent } from '../../src/client/client.ts';

const [url, path] = process.argv.slice(2);
const agent = await connectAgent({ url, creds: readFileSync(path, 'utf8') });
await agent.work(({ message }) => {
  if (message.id === 'poison') process.kill(process.pid, 'SIGKILL');
});
