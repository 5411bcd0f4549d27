/**
 * An HTTP service that embeds the manager and the daemon. Each request is a task, with an agent of its own that asks a
 * pool of workers. To deploy it, start the new process, wait for its /health, send the requests there, and stop the old one.
 *
 *   cotal up --detach --tls --no-delivery --no-manager
 *   node --conditions=plane3-source examples/service.ts [workspace] [port]
 *   curl -d hello http://127.0.0.1:8080
 *
 * In a project that has installed the package, the second line is `node node_modules/plane3/dist/examples/service.js`.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { type Agent, Plane3Error, textOf, type WorkItem } from 'plane3/client';
import { openManager } from 'plane3/manager';

/** Long enough for a task to outlast the crash of the process that ran its job. */
const TASK_MS = Number(process.env.TASK_MS ?? 120_000);
/** A pause of this length stands in for a job's work. */
const JOB_MS = Number(process.env.JOB_MS ?? 0);
const CANCEL_MS = 10_000;
const UPLOAD_MS = 5_000;
const QUESTION_CHARS = 100_000;
const [root, port = '8080'] = process.argv.slice(2);
const log = (line: unknown): void => void process.stdout.write(`${line}\n`);

// With the default, a signal would stop the daemon while requests and jobs still need it.
const manager = await openManager({ root, daemon: true, signals: false });

async function runJob({ message, signal }: WorkItem): Promise<string> {
  log(`job of ${message.from.id}`);
  await pause(JOB_MS, undefined, { signal });
  return textOf(message).toUpperCase();
}

/** A question outlives its wait, so a job whose answer nobody will read is cancelled. */
async function askWorker(agent: Agent, text: string, signal: AbortSignal): Promise<string> {
  const job = { to: 'worker', id: randomUUID() };
  try {
    return textOf(await agent.ask({ ...job, text }, { waitMs: TASK_MS, signal, isNewId: true }));
  } catch (error) {
    await agent.cancel(job, { signal: AbortSignal.timeout(CANCEL_MS) }).catch(log);
    throw error;
  }
}

async function runTask(question: string): Promise<string> {
  const name = `task_${Date.now()}_${randomBytes(4).toString('hex')}`;
  const signal = AbortSignal.timeout(TASK_MS);
  try {
    const agent = await manager.agent(name, { direct: true }, { signal });
    return await askWorker(agent, question, signal).finally(() => agent.close());
  } finally {
    // Without a broker this would wait for ever. The agent of a task that is out of time becomes a leftover.
    await manager.retireAgent({ principal: `local.${name}` }, { signal }).catch(log);
  }
}

/** A manager finishes the retirements that a crash interrupts, but only we know when a task is over. */
async function retireLeftovers(): Promise<void> {
  for (const { principal } of await manager.listAgents({ living: true })) {
    const began = Number(/^local\.task_(\d+)_/.exec(principal)?.[1]);
    if (Date.now() - began > TASK_MS + CANCEL_MS) await manager.retireAgent({ principal });
  }
}

/** A crash while the worker was added leaves an agent without a credential. Only we know that nobody else has it. */
async function connectWorker(): Promise<Agent> {
  try {
    return await manager.agent('worker', { direct: true });
  } catch (error) {
    if (!(error instanceof Plane3Error && error.is('manager.no-keys'))) throw error;
    await manager.retireAgent({ principal: 'worker' });
    return manager.agent('worker', { direct: true });
  }
}

/** A caller must neither fill our memory nor hold up a shutdown. */
async function questionOf(request: IncomingMessage): Promise<string> {
  let question = '';
  for await (const chunk of addAbortSignal(AbortSignal.timeout(UPLOAD_MS), request.setEncoding('utf8'))) {
    question += chunk;
    if (question.length > QUESTION_CHARS) throw new Error(`a question has at most ${QUESTION_CHARS} characters`);
  }
  return question;
}

async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
  try {
    // Not `manager.ready()`: that waits until the old process has stopped its daemon, and a standby can run tasks.
    if (request.url === '/health') response.end('ok');
    else if (request.method === 'POST') response.end(await runTask(await questionOf(request)));
    else response.writeHead(404).end();
  } catch (error) {
    response.writeHead(500).end(String(error));
  }
}

const drain = new AbortController();
const worker = await connectWorker();
const working = worker.work(runJob, { concurrency: 8, signal: drain.signal, drainMs: 5_000 }).catch(log);
const sweep = (): void => void retireLeftovers().catch(log);
const sweeping = setInterval(sweep, TASK_MS);
sweep();

// A task goes on if its caller hangs up, so the server's connections do not tell when all are done.
const requests = new Set<Promise<void>>();
const server = createServer((request, response) => {
  const answered = answer(request, response).finally(() => requests.delete(answered));
  requests.add(answered);
}).listen(Number(port), '127.0.0.1');
await once(server, 'listening');
const signalled = Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT')]);
log(`listening on http://127.0.0.1:${(server.address() as AddressInfo).port}`);

const failed = Promise.race([working, manager.run()]);
process.exitCode = await Promise.race([signalled.then(() => 0), failed.then(() => 1)]);

// Each part stops before those that it needs: requests, then workers, then daemon and manager.
clearInterval(sweeping);
server.close();
server.maxRequestsPerSocket = 1;
while (requests.size > 0) await Promise.all(requests);
server.closeIdleConnections();
drain.abort();
await working;
await worker.close();
await manager.stop();
server.closeAllConnections();
