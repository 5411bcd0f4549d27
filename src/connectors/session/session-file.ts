/** The file in a session's folder from which `cotal mcp` learns that it serves that session. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';

const FILE = 'session.json';

const sessionSchema = z.object({
  /** The agent, as the session gives it to `cotal mcp --as`. */
  as: z.string(),
  /** Its workspace and space, unless it is given by its file. */
  root: z.string().optional(),
  space: z.string().optional(),
  /** Whether a post starts a turn of the idle application. */
  wakesWhenIdle: z.boolean(),
});
export type SessionFile = z.infer<typeof sessionSchema>;

export function writeSessionFile(folder: string, session: SessionFile): void {
  writeFileSync(join(folder, FILE), JSON.stringify(session));
}

/** Undefined outside of a session, and for the server of another agent, which has only inherited the variable. */
export function sessionOf({ COTAL_SESSION: folder }: NodeJS.ProcessEnv, as: string): SessionFile | undefined {
  if (!folder) return undefined;
  try {
    const session = sessionSchema.parse(JSON.parse(readFileSync(join(folder, FILE), 'utf8')));
    return session.as === as ? session : undefined;
  } catch {
    return undefined;
  }
}
