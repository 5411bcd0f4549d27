import { afterAll, beforeAll, type TestContext } from 'vitest';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { openInProcess } from '../support/in-process-stage.ts';
import { Site } from '../support/site.ts';
import type { Stage } from '../support/stage.ts';
import { openWorkerd } from '../support/workerd-stage.ts';
import { RelayBroker, type Version } from './broker.ts';

/** A broker sends a heartbeat every 12 s. Nothing is reaped, so that only arbitration can replace an incumbent. */
const bounds = {
  HOSTED_ATTACH_MS: '14000',
  HOSTED_REAP_MS: '600000',
  HOSTED_RETRY_MS: '2000',
  HOSTED_STUCK_MS: '8000',
};

export const posts = (...texts: string[]): string[] => texts.map((text) => `workspace in #general: ${text}`);

/** Opens workerd for the tests of a file, and returns what starts a broker on one of the runtimes. */
export function brokersOn() {
  let workerd: Stage;
  beforeAll(async () => {
    workerd = await openWorkerd({ bounds });
  });
  afterAll(() => workerd?.close());

  /** A broker behind a proxy, with the worker `w`. A Node.js server restarts as a whole, so each test has its own. */
  return (runtime: string) =>
    async ({ onTestFinished }: TestContext, version: Version = '12.4.1') => {
      const stage = runtime === 'workerd' ? workerd : await openInProcess({ bounds });
      const site = await Site.make(stage);
      const proxy = await TcpProxy.to(stage.url);
      const broker = new RelayBroker({ version, url: proxy.urlOf('http'), key: site.key });
      onTestFinished(async () => {
        await broker.dispose();
        await proxy.close();
        if (stage !== workerd) await stage.close();
      });
      await broker.start();
      const online = "SELECT node_id FROM node_providers WHERE workspace_id = ? AND status = 'online'";
      const { node_id: node } = await broker.until(
        async () => (await site.rows(online, site.workspace))[0],
        'its node',
      );
      const token = await broker.spawn('w');
      const has = (agent: string, field: string, value: unknown) =>
        broker.until(
          async () => (await site.api('GET', `/v1/agents/${agent}`)).data[field] === value,
          `${field} ${value} of ${agent}`,
        );
      return { stage, site, proxy, broker, token, has, at: { workspace: site.workspace, node: String(node) } };
    };
}
