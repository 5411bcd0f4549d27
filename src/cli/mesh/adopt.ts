/** `cotal adopt`: makes a workspace for a space that lives on its servers, after its own workspace was lost. */
import { resolve } from 'node:path';
import { parseServers } from '../../domain/servers.ts';
import { adopt } from '../../launcher/adoption/adopt.ts';
import { savedCreds } from '../../launcher/backup/workspace.ts';
import { type AdoptedAgent, adoptAgents } from '../../manager/adopt-agents.ts';
import { openWorkstation } from '../../manager/workstation.ts';
import { nonEmpty, urls } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { withBackup } from './backup-file.ts';

export const define: Define = (command, frame) => {
  command
    .argument('<file>', 'a backup of the space, of any age, or - for stdin', nonEmpty('the file'))
    .requiredOption('--server <urls>', 'the servers on which the space lives: URL,URL,URL', urls)
    .option(
      '--tls-ca <file>',
      "the authority of the servers' certificates, if neither the backup nor the system knows it",
      nonEmpty('--tls-ca'),
    )
    .action(
      frame.action(async (call, file: string, { server, tlsCa }: { server: string; tlsCa?: string }) => {
        const [{ root }, servers] = [call.workspaceToCreate(), parseServers(server)];
        let agents: AdoptedAgent[] = [];
        const { space, startedAt } = await withBackup(call, file, async ({ manifest, progress }) => {
          const workspace = { root, space: manifest.space };
          await adopt({
            ...{ root, manifest, servers, progress },
            tls: tlsCa !== undefined || /tls:\/\//i.test(server),
            ...(tlsCa && { caFile: resolve(tlsCa) }),
            warn: (line) => call.out.remark(line),
            updateAgents: async (dial) => {
              const saved = { at: Date.parse(manifest.startedAt), creds: (name: string) => savedCreds(manifest, name) };
              const station = await openWorkstation({ ...workspace, ...dial });
              agents = await adoptAgents(station, saved).finally(station.close);
            },
          });
          return manifest;
        });
        const named = (credential: AdoptedAgent['credential']): string =>
          agents.flatMap((agent) => (agent.credential === credential ? agent.principal : [])).join(', ');
        call.out.answer(
          { root, space, startedAt, servers: servers.join(), agents },
          [
            `✓ adopted space ${space} on ${servers.join()} in ${root}, with the keys of ${startedAt}`,
            `  agents: ${agents.length}${named('issued') && `; added or changed since the backup: ${named('issued')}`}`,
            '  Start daemon and manager with "cotal up --detach --standby", and renew a standby with "cotal cluster standby".',
          ].join('\n'),
        );
        if (named('missing')) {
          call.out.remark(
            `! The servers do not record what these agents may post to, so this workspace has no credential for them: ${named('missing')}.\n  They keep working and can be retired. To change or export one, first run "cotal agent rotate NAME --post PATTERNS".`,
          );
        }
        return 0;
      }),
    );
  examples(
    command,
    'cotal adopt main.backup --server 10.0.0.1:4222,10.0.0.2:4222,10.0.0.3:4222 && cotal up --detach --standby',
  );
};
