/** Lines of `cotal` that need no shell, in the process of `reuseProcess()`. */
import { runReused } from './reused-process.ts';
import type { Workstation } from './workstation.ts';

/**
 * The result runs a command that starts no process and ends by itself, in the workspace. Its words are split at spaces, and
 * `output` is stdout followed by stderr. `variables` has no effect on what Node.js reads when it starts.
 */
export const commandLinesIn =
  (ws: Workstation) =>
  async (line: string, variables: Record<string, string> = {}) => {
    const env = { PATH: process.env.PATH, COTAL_HOME: ws.home, ...variables };
    const { code, stdout, stderr } = await runReused(line.split(' '), { cwd: ws.root, env });
    return { code, output: stdout + stderr };
  };
