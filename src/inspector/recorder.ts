/**
 * `--record FILE`: writes every step of every state machine to a new file, one per line. It never slows the process
 * down: if the disk is too slow, the recording ends and the process continues.
 */
import { createWriteStream } from 'node:fs';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { RECORDING_FORM, type RecordedStep, type RecordingHead } from '../domain/inspector/recording.ts';
import { shownEvent, shownId, shownName, whole } from '../domain/inspector/show.ts';
import { SECRET_FILE } from '../services/local/workspace/files.ts';
import { openSync } from '../services/local/workspace/workspace-fs.ts';
import type { Journal, Stoppable } from '../services/ports.ts';
import { leavesOf } from './ring.ts';
import type { Step, Tap } from './tap.ts';

export interface RecorderOptions {
  readonly file: string;
  readonly process: string;
  readonly space: string;
  readonly journal: Journal;
  readonly tap: Tap;
}

/** The maximum size of a recording, in bytes. */
const MAX_BYTES = 512 * 1024 * 1024;
/** How many bytes may wait for the disk. */
const MAX_BUFFERED_BYTES = 32 * 1024 * 1024;

/** @throws Plane3Error `record.file` if the file exists or cannot be created. */
export function record(options: RecorderOptions): Stoppable {
  const { file, process: name, space, journal, tap } = options;
  const stream = createWriteStream('', { fd: create(file) });
  let written = 0;
  let ended: Promise<void> | undefined;

  const end = (why?: string): Promise<void> => {
    ended ??= new Promise((resolve) => {
      stopHearing();
      if (why !== undefined) journal.tell('recording.ended', { process: name, file, why });
      stream.end(() => resolve());
      stream.once('error', () => resolve());
    });
    return ended;
  };
  const write = (line: RecordingHead | RecordedStep): void => {
    const text = `${JSON.stringify(line)}\n`;
    written += text.length;
    if (written > MAX_BYTES) void end(`it has ${Math.floor(MAX_BYTES / 1024 / 1024)} MiB`);
    else if (stream.writableLength > MAX_BUFFERED_BYTES) void end('the disk is too slow');
    else stream.write(text);
  };
  const stopHearing = tap.listen({ stepped: (step) => write(lineOf(step)) });
  stream.on('error', (error: NodeJS.ErrnoException) => void end(error.code ?? error.message));
  journal.tell('recording.began', { file });
  write({ v: 1, form: RECORDING_FORM, process: name, space, at: Date.now() });
  return { stop: () => end() };
}

function create(file: string): number {
  try {
    return openSync(file, 'wx', SECRET_FILE);
  } catch (error) {
    const { code = String(error) } = error as NodeJS.ErrnoException;
    const reason = code === 'EEXIST' ? 'it already exists' : code;
    throw new Plane3Error('record.file', { path: file, reason }, { cause: error });
  }
}

const lineOf = ({ actor, at, event, before, after, asked, said }: Step): RecordedStep => ({
  actor: actor.session,
  ...(before === undefined ? { machine: shownName(actor.machine ?? ''), id: shownId(actor.id) } : {}),
  at,
  on: shownEvent(event, whole),
  to: leavesOf(after.value),
  ...(asked.length === 0 ? {} : { asked: asked.map(shownName) }),
  ...(said.length === 0 ? {} : { said: said.map(({ event: { type } }) => shownName(type)) }),
});
