/**
 * Stdin, stdout and stderr of a command. Node.js would give it sockets, which Linux cannot open as `/dev/stdin` or
 * `/dev/stderr`, so these are FIFOs.
 */
import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { hasProc, PROC } from '../../services/local/processes/processes.ts';

export interface Pipes {
  /** The command's ends. */
  readonly theirs: readonly [stdin: number, stdout: number, stderr: number];
  readonly stdin: Socket;
  readonly stdout: Socket;
  readonly stderr: Socket;
  /** The command has its ends. */
  handedOver(): void;
  /** The command has exited. */
  close(): void;
}

const { O_RDONLY, O_WRONLY, O_NONBLOCK } = constants;
const KNOCK_MS = 50;

/** Opens the pipes of a run. Sockets do as well on other systems, and have to do without `mkfifo` or a temporary folder. */
export function pipesOrSockets(say: (line: string) => void): () => Pipes | undefined {
  let isSaid = false;
  return () => {
    try {
      return hasProc() ? openPipes() : undefined;
    } catch (error) {
      if (!isSaid) say(`! the command cannot open /dev/stdin or /dev/stderr by name: ${messageOf(error)}`);
      isSaid = true;
      return undefined;
    }
  };
}

function openPipes(): Pipes {
  const folder = mkdtempSync(join(tmpdir(), 'cotal-run-'));
  const ends = (name: string) => ({
    read: openSync(join(folder, name), O_RDONLY | O_NONBLOCK),
    write: openSync(join(folder, name), O_WRONLY | O_NONBLOCK),
  });
  try {
    execFileSync('mkfifo', ['in', 'out', 'err'], { cwd: folder, stdio: 'ignore' });
    const [input, output, errors] = [ends('in'), ends('out'), ends('err')];
    // To open a FIFO waits for a writer, and ours is gone once the text is written. One that comes and goes ends that wait.
    const knocking = setInterval(() => knock(input.read), KNOCK_MS);
    const stdin = new Socket({ fd: input.write, readable: false });
    return {
      theirs: [input.read, output.write, errors.write],
      stdin,
      stdout: new Socket({ fd: output.read, writable: false }),
      stderr: new Socket({ fd: errors.read, writable: false }),
      handedOver: () => {
        for (const fd of [output.write, errors.write]) closeSync(fd);
      },
      close: () => {
        clearInterval(knocking);
        closeSync(input.read);
        stdin.destroy();
      },
    };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function knock(fd: number): void {
  try {
    closeSync(openSync(`${PROC}/self/fd/${fd}`, O_WRONLY | O_NONBLOCK));
  } catch {
    // No descriptor is free now; the next knock follows.
  }
}
