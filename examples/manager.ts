/**
 * The manager and the delivery daemon in one program, until Ctrl-C. Start the broker first:
 *
 *   cotal up --detach --no-delivery --no-manager
 *   node --conditions=plane3-source examples/manager.ts [workspace]
 */
import { openManager } from 'plane3/manager';

const manager = await openManager({ root: process.argv[2], daemon: true });

const agents = await manager.listAgents();
if (!agents.some(({ principal }) => principal === 'local.scout')) {
  await manager.addAgent({ name: 'scout', read: ['team.>'], post: ['team.>'] });
}
process.stdout.write('scout can connect\n');

const { code, message } = await manager.run();
process.stdout.write(`ended: ${message}\n`);
process.exitCode = code;
