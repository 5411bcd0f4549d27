/** The members or the sender of a team, in a process of their own. It answers each order with a count. */
import { once } from 'node:events';
import { clientsOf, MEMBERS } from './clients.ts';

process.on('disconnect', () => process.exit(0));
const [{ role, address }] = await once(process, 'message');
const clients = clientsOf(address);

if (role === 'members') {
  let copies = 0;
  await Promise.all(MEMBERS.map((name) => clients.member(name, () => copies++)));
  process.on('message', () => process.send?.(copies));
} else {
  const post = await clients.sender();
  process.on('message', async ({ inFlight, ms = Number.POSITIVE_INFINITY, posts = Number.POSITIVE_INFINITY }) => {
    const end = performance.now() + ms;
    let sent = 0;
    const lane = async () => {
      while (performance.now() < end && sent < posts) {
        sent++;
        await post();
      }
    };
    await Promise.all(Array.from({ length: inFlight }, lane));
    process.send?.(sent);
  });
}
process.send?.(0);
