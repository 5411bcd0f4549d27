/** Arguments: ROOT PORT. Three workers of `node:cluster` embed a manager. Prints the addresses that they open, and ends. */
import cluster from 'node:cluster';
import { once } from 'node:events';

const [root, port] = process.argv.slice(2);

if (cluster.isPrimary) {
  const workers = [cluster.fork(), cluster.fork(), cluster.fork()];
  const reports = await Promise.all(workers.map((worker) => once(worker, 'message')));
  process.stdout.write(JSON.stringify(reports.flat(2).filter(Boolean)));
  for (const worker of workers) worker.send('stop');
} else {
  const { openManager } = await import('../../src/embedding/manager.ts');
  const urls = [];
  const opened = Promise.withResolvers();
  const tell = (name, facts) => {
    if (name === 'door.opened') urls.push(facts.url);
    if (urls.length === 2) opened.resolve(urls);
  };
  const manager = await openManager({ root, daemon: true, inspectorPort: 0, http: Number(port), journal: { tell } });
  process.send(await opened.promise);
  await once(process, 'message');
  await manager.stop();
  process.exit();
}
