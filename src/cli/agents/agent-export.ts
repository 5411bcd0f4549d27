/** `cotal agent export`: writes the one file that an agent needs on another machine. */
import { agentFileText, brokerIn, unpasted } from '../../domain/client/agent-file.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { brokerFromOutside, certificateWarning, checkCredential } from '../../launcher/cluster/handout.ts';
import { recordFor } from '../../services/local/broker/own-record.ts';
import { namedServers } from '../../services/local/broker/saved-settings.ts';
import { keepFromGit } from '../../services/local/keys/git.ts';
import { readIfThere, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../../services/local/workspace/files.ts';
import { nonEmpty, urls } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { actorNamed, agentCreds, principalNamed } from '../shared/open-mesh.ts';
import { writeOutput } from '../shared/output-file.ts';
import { brokerOf } from '../shared/workspace.ts';

export const define: Define = (command, frame) => {
  command
    .argument('<name>', 'name of the agent, or owner.name')
    .option('--out <file>', 'where to write it, or - for stdout (default: NAME.creds)', nonEmpty('--out'))
    .option('--server <urls>', 'the servers as the agent reaches them (default: those of the mesh)', urls)
    .action(
      frame.action(async (call, name: string, flags: { out?: string; server?: string }) => {
        const workspace = call.workspace();
        const broker = brokerFromOutside({ ...flags, ...workspace });
        const principal = principalNamed(name, workspace);
        const address = brokerOf(workspace, (namedServers(workspace) ?? recordFor(workspace))?.url ?? broker.url);
        const creds = agentCreds(workspace, name, address);
        const file = flags.out ?? `${actorNamed(name)}.creds`;
        await writeOutput(call, { file, followsLinks: false, code: 'export.failed' }, async (path, isStdout) => {
          const before = readIfThere(path);
          if (before && brokerIn(unpasted(before)) === undefined)
            throw new Plane3Error('cluster.occupied', { out: path });
          const unchecked = await checkCredential({ ...workspace, principal, creds, url: address.url });
          writeAtomic(path, agentFileText(creds, broker), SECRET_FILE, SECRET_FOLDER);
          if (unchecked !== undefined) call.out.remark(`! It is unknown whether the servers accept it: ${unchecked}`);
          for (const warning of [certificateWarning(workspace, broker.url), isStdout ? undefined : keepFromGit(path)]) {
            if (warning !== undefined) call.out.remark(warning);
          }
          if (/\/\/(127\.|localhost:|\[::1\])/.test(broker.url)) {
            call.out.remark(
              '! Only this machine reaches that address. For others: "cotal up --detach --tls --host ADDRESS".',
            );
          }
          const [written, usedAs] = isStdout ? ['the file to stdout', './FILE'] : [path, path];
          return {
            record: { name, principal, file: path, servers: broker.url, checked: unchecked === undefined },
            text: `${unchecked === undefined ? '✓' : '?'} wrote ${written} for ${broker.url}\n  Keep it private. Use it anywhere:  cotal inbox --as ${usedAs} --no-confirm`,
          };
        });
        return 0;
      }),
    );
  examples(command, 'cotal agent export bob', 'cotal agent export bob --out bob.creds --server mesh.example.com:4222');
};
