/** `cotal cluster init`: writes the folder from which each node of a cluster runs. */
import { resolve } from 'node:path';
import { type HostPort, parseAddress, refuseLogin, splitServers } from '../../domain/servers.ts';
import type { Durability } from '../../services/local/broker/broker-config.ts';
import { initCluster, NODE_CONFIG, ROUTE_OFFSET } from '../../services/local/broker/node-folders.ts';
import { readSettings } from '../../services/local/broker/saved-settings.ts';
import { refuseLostFiles } from '../../services/local/workspace/lost-files.ts';
import { nonEmpty, oneOf } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';

interface InitFlags {
  readonly node?: readonly HostPort[];
  readonly out: string;
  readonly tls?: boolean;
  readonly durability?: Durability;
}

const TRUST_NEEDED =
  '! Add only agents that you trust: on a cluster, a fault of nats-server lets one forge senders or damage the store (see SECURITY.md).';

export const define: Define = (command, frame) => {
  command
    .option(
      '--node <host:port>',
      `address of a node, once for each; the nodes reach each other on port + ${ROUTE_OFFSET} (default: those of the mesh)`,
      (text, before: HostPort[] = []) => [...before, ...splitServers(refuseLogin(text)).map(parseAddress)],
    )
    .requiredOption('--out <dir>', 'where to write the folders', nonEmpty('--out'))
    .option('--tls', 'require TLS of clients; between the nodes it is always required')
    .option(
      '--durability <how>',
      'strict or relaxed, as for "cotal up"; with relaxed, a power cut can lose recent posts and older pending posts, and bring back confirmed ones (default: that of the cluster, or strict)',
      oneOf('--durability', ['strict', 'relaxed']),
    );
  command.action(
    frame.action(async (call, flags: InitFlags) => {
      const workspace = call.workspaceToCreate();
      refuseLostFiles(workspace);
      // Writing the folders of a cluster again must not silently end its TLS.
      const saved = readSettings(workspace.root);
      const kept = saved?.servers === undefined ? undefined : saved;
      const { node = kept?.servers?.map(parseAddress), out, tls = kept?.tls ?? false } = flags;
      if (node === undefined) return command.error("error: required option '--node <host:port>' not specified");
      const durability = flags.durability ?? kept?.durability ?? 'strict';
      const nodes = await initCluster({ ...workspace, nodes: node, out: resolve(out), tls, durability });
      const servers = nodes.map(({ url }) => url).join();
      if (nodes.length < 3) call.out.remark('! It takes three nodes to outlast the loss of one.');
      if (nodes.length > 1) call.out.remark(TRUST_NEEDED);
      call.out.answer(
        { nodes, servers },
        [
          '✓ wrote a folder for each node',
          ...nodes.map(({ folder }) => `  ${folder}`),
          `  Copy each to its machine, and run in it:  nats-server -c ${NODE_CONFIG}`,
          kept === undefined
            ? `  Then, here:  cotal up --detach --server ${servers} --replicas ${Math.min(nodes.length, 3)}`
            : '  For a lost node, start only the new one and run "cotal cluster replace". Otherwise restart one node at a time.',
        ].join('\n'),
      );
      return 0;
    }),
  );
  examples(
    command,
    'cotal cluster init --node 10.0.0.1:4222 --node 10.0.0.2:4222 --node 10.0.0.3:4222 --out nodes --tls',
    'cotal cluster init --out nodes    # the same nodes again, with new certificates',
  );
};
