/** `cotal agent export`: writes the one file that an agent needs on another machine. */
import { resolve } from 'node:path';
import { agentFileText, brokerIn, unpasted } from '../../domain/client/agent-file.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { brokerFromOutside, certificateWarning, checkCredential } from '../../launcher/cluster/handout.ts';
import { recordFor } from '../../services/local/broker/own-record.ts';
import { namedServers } from '../../services/local/broker/saved-settings.ts';
import { gitWarning } from '../../services/local/keys/git.ts';
import { readIfThere, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../../services/local/workspace/files.ts';
import { nonEmpty, urls } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { actorNamed, agentCreds, principalNamed } from '../shared/open-mesh.ts';
import { brokerOf } from '../shared/workspace.ts';

export const define: Define = (command, frame) => {
  command
    .argument('<name>', 'name of the agent, or owner.name')
    .option('--out <file>', 'where to write it (default: NAME.creds)', nonEmpty('--out'))
    .option('--server <urls>', 'the servers as the agent reaches them (default: those of the mesh)', urls)
    .action(
      frame.action(async (call, name: string, flags: { out?: string; server?: string }) => {
        const workspace = call.workspace();
        const broker = brokerFromOutside({ ...flags, ...workspace });
        const principal = principalNamed(name, workspace);
        const address = brokerOf(workspace, (namedServers(workspace) ?? recordFor(workspace))?.url ?? broker.url);
        const creds = agentCreds(workspace, name, address);
        const file = resolve(flags.out ?? `${actorNamed(name)}.creds`);
        const before = readIfThere(file);
        if (before && brokerIn(unpasted(before)) === undefined)
          throw new Plane3Error('cluster.occupied', { out: file });
        const unchecked = await checkCredential({ ...workspace, principal, creds, url: address.url });
        writeAtomic(file, agentFileText(creds, broker), SECRET_FILE, SECRET_FOLDER);
        if (unchecked !== undefined) call.out.remark(`! It is unknown whether the servers accept it: ${unchecked}`);
        for (const warning of [certificateWarning(workspace, broker.url), gitWarning(file)]) {
          if (warning !== undefined) call.out.remark(warning);
        }
        if (/\/\/(127\.|localhost:|\[::1\])/.test(broker.url)) {
          call.out.remark(
            '! Only this machine reaches that address. For others: "cotal up --detach --tls --host ADDRESS".',
          );
        }
        call.out.answer(
          { name, principal, file, servers: broker.url, checked: unchecked === undefined },
          `${unchecked === undefined ? '✓' : '?'} wrote ${file} for ${broker.url}\n  Keep it private. Use it anywhere:  cotal inbox --as ${file}`,
        );
        return 0;
      }),
    );
  examples(command, 'cotal agent export bob', 'cotal agent export bob --out bob.creds --server mesh.example.com:4222');
};
