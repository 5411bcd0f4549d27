import type { TestContext } from 'vitest';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { openInProcess } from '../support/in-process-stage.ts';
import { Site } from '../support/site.ts';
import type { Stage } from '../support/stage.ts';
import { RelayBroker, type Version } from './broker.ts';

/** A broker sends a heartbeat every 12 s. Nothing is reaped, so that only arbitration can replace an incumbent. */
export const bounds = {
  HOSTED_ATTACH_MS: '14000',
  HOSTED_REAP_MS: '600000',
  HOSTED_RETRY_MS: '2000',
  HOSTED_STUCK_MS: '8000',
};

export const posts = (...texts: string[]): string[] => texts.map((text) => `workspace in #general: ${text}`);

/** A broker behind a proxy, with the worker `w`. Without `shared` it has a Node.js server of its own, which restarts as a whole. */
export async function started(
  { onTestFinished }: TestContext,
  { version = '12.4.1', shared }: { version?: Version; shared?: Stage } = {},
) {
  const stage = shared ?? (await openInProcess({ bounds }));
  const site = await Site.make(stage);
  const proxy = await TcpProxy.to(stage.url);
  const broker = new RelayBroker({ version, url: proxy.urlOf('http'), key: site.key });
  onTestFinished(async () => {
    await broker.dispose();
    await proxy.close();
    if (stage !== shared) await stage.close();
  });
  await broker.start();
  const online = "SELECT node_id FROM node_providers WHERE workspace_id = ? AND status = 'online'";
  const { node_id: node } = await broker.until(async () => (await site.rows(online, site.workspace))[0], 'its node');
  const token = await broker.spawn('w');
  const has = (agent: string, field: string, value: unknown) =>
    broker.until(
      async () => (await site.api('GET', `/v1/agents/${agent}`)).data[field] === value,
      `${field} ${value} of ${agent}`,
    );
  return { stage, site, proxy, broker, token, has, at: { workspace: site.workspace, node: String(node) } };
}
