/** Notices that nobody reads stdout any more, without writing a byte: every line would start a turn of the reader's model. */
import { spawn } from 'node:child_process';
import { fstatSync } from 'node:fs';
import { Socket } from 'node:net';
import { LOOK_MS } from './parent.ts';

const STDOUT = 1;
/**
 * `tail` keeps stdout open, so it is killed when its stdin ends with this process. Its `--pid` would take a killed process for
 * alive until the parent waits for it, and a parent may read stdout to its end first.
 */
const TAIL = 'exec 3<&0; { read -r line <&3; kill $$; } & exec tail -f /dev/null';

/** Aborts when the reader has gone. A file has no reader, so then it never aborts. */
export function stdoutReaderGone(): AbortSignal {
  const gone = new AbortController();
  const tell = (): void => gone.abort('stdout');
  if (fstatSync(STDOUT).isFIFO()) watchPipe(tell);
  else if (process.stdout instanceof Socket) watchSocket(tell);
  return gone.signal;
}

/** A socket or a terminal refuses even an empty write once its other end is closed. */
function watchSocket(tell: () => void): void {
  const look = (): void => {
    process.stdout.write('', (error) => {
      if (error) tell();
    });
  };
  setInterval(look, LOOK_MS).unref();
}

/**
 * A pipe takes an empty write in any case. Only poll(2) tells that it has no reader, and Node.js has no call for that.
 * GNU `tail` polls its stdout, and then ends by SIGPIPE. Without that program, the next notice finds the pipe closed.
 */
function watchPipe(tell: () => void): void {
  const tail = spawn('/bin/sh', ['-c', TAIL], { stdio: ['pipe', STDOUT, 'ignore'] });
  tail.on('error', () => {});
  tail.on('exit', (_, signal) => {
    if (signal === 'SIGPIPE') tell();
  });
  tail.unref();
}
