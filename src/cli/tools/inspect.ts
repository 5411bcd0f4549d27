/** `cotal inspect`: opens the inspector of a process that runs with `--inspect`, or prints its address. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Address, type Inspected, inspected, readAddresses, urlOf } from '../../inspector/address.ts';
import { STATELY } from '../../inspector/inspector.ts';
import { SECRET_FILE, writeAtomic } from '../../services/local/workspace/files.ts';
import { cotalFolder } from '../../services/local/workspace/workspace.ts';
import type { ExitCode } from '../shared/failure.ts';
import { oneOf } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import type { Workspace } from '../shared/workspace.ts';

interface InspectFlags {
  readonly stately?: boolean;
  readonly open: boolean;
}

type Running = readonly [Inspected, Address];

const ANSWER_MS = 5_000;

export const define: Define = (command, frame) => {
  command
    .argument(
      '[process]',
      `${inspected.join(', ')} (default: the first of these that is running with --inspect)`,
      oneOf('process', inspected),
    )
    .option('--no-open', 'print the address, but do not open the browser')
    .option('--stately', 'use the inspector of stately.ai, which needs the internet');
  command.action(
    frame.action(async (call, wanted: Inspected | undefined, flags: InspectFlags): Promise<ExitCode> => {
      const workspace = call.workspace();
      const running = await answering(workspace);
      const [what, address] = choose(workspace, running, wanted);
      const page = flags.stately === true ? 'stately' : '';
      const url = urlOf(address) + page;
      const isOpening = flags.open && !call.out.json && openPage(workspace, url);
      const others = kindsOf(running).filter((name) => name !== what);
      call.out.answer(
        // `opened` stays for compatibility. It is always false, because --json opens no browser.
        { process: what, pid: address.pid, url, opened: false, others },
        [
          `The inspector of ${what} (pid ${address.pid}) is at:`,
          `  ${url}`,
          ...(isOpening ? ['  If no browser appears, open that address yourself.'] : []),
          '  The address works on this machine, or through a tunnel, until the process ends. It only shows things; nothing can be changed.',
          ...(flags.stately === true
            ? [`  The page sends what it shows, without secrets, to ${STATELY}/inspect.`]
            : []),
          ...(others.length === 0
            ? []
            : [`  Also available: ${others.map((name) => `cotal inspect ${name}`).join(', ')}`]),
        ].join('\n'),
      );
      for (const [kind, other] of running) {
        if (kind === what && other !== address)
          call.out.remark(`  Another ${what} (pid ${other.pid}) is at ${urlOf(other)}${page}`);
      }
      return 0;
    }),
  );
  examples(command, 'cotal up --inspect', 'cotal inspect', 'cotal inspect up --no-open', 'cotal inspect --stately');
};

/** The processes of this space whose inspector answers. */
async function answering({ root, space }: Workspace): Promise<Running[]> {
  const all = inspected.flatMap((what) =>
    readAddresses({ root, what, space }).map((address): Running => [what, address]),
  );
  const isShared = ({ port }: Address): boolean => all.filter(([, other]) => other.port === port).length > 1;
  const answered = await Promise.all(all.map(([, address]) => answers(address, isShared(address))));
  return all.filter((_, nth) => answered[nth]);
}

const kindsOf = (running: readonly Running[]): Inspected[] => [...new Set(running.map(([what]) => what))];

/**
 * @param isShared Whether another address has this port. Then 403 counts as an answer, because workers of `node:cluster`
 *   refuse each other's tokens.
 */
async function answers(address: Address, isShared: boolean): Promise<boolean> {
  try {
    const { ok, status } = await fetch(urlOf(address), { method: 'HEAD', signal: AbortSignal.timeout(ANSWER_MS) });
    return ok || (isShared && status === 403);
  } catch {
    return false;
  }
}

function choose({ root, space }: Workspace, running: readonly Running[], wanted: Inspected | undefined): Running {
  const [first] = running;
  if (first === undefined) throw new Plane3Error('inspect.none', { space, root });
  if (wanted === undefined) return first;
  const found = running.find(([what]) => what === wanted);
  if (found !== undefined) return found;
  throw new Plane3Error('inspect.other', { what: wanted, space, running: kindsOf(running).join(', ') });
}

/**
 * Opens the browser, if this is a terminal on a machine with a desktop. The URL contains a token, and other users can
 * see the arguments of a process. So the browser gets the path of a file that only its owner can read, and the file
 * redirects to the URL.
 * @returns Whether the opener has started. Its result is not awaited, because it may run as long as the browser does.
 */
function openPage({ root }: Workspace, url: string): boolean {
  const isMac = process.platform === 'darwin';
  const hasDesktop = isMac || process.env.DISPLAY !== undefined || process.env.WAYLAND_DISPLAY !== undefined;
  if (process.stdout.isTTY !== true || !hasDesktop) return false;
  const page = join(cotalFolder(root), 'inspect.html');
  try {
    writeAtomic(page, `<!doctype html><meta http-equiv="refresh" content="0; url=${url}" />\n`, SECRET_FILE);
  } catch {
    // On a full or read-only disk, the address is still printed.
    return false;
  }
  const browser = spawn(isMac ? 'open' : 'xdg-open', [page], { stdio: 'ignore', detached: true });
  browser.on('error', () => {});
  browser.unref();
  return browser.pid !== undefined;
}
