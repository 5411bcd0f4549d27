/** Runs a command line of `cotal` in this process. */
import { commands } from '../../src/cli/commands.ts';
import { addCommands, createProgram } from '../../src/cli/program.ts';
import { Frame } from '../../src/cli/shared/frame.ts';
import { Output } from '../../src/cli/shared/output.ts';

/** `stop`: ends the command as a closed stdout does. Resolves with the exit code; an error of the command is thrown. */
export async function cotalInProcess(words: readonly string[], stop?: AbortSignal): Promise<number> {
  const quiet: Partial<Output> = {
    json: true,
    answer: () => {},
    delivered: async () => true,
    remark: () => {},
    whenClosed: (tell) => stop?.addEventListener('abort', tell),
  };
  const out: Output = Object.assign(Object.create(Output.prototype), quiet);
  const program = createProgram();
  const frame = new Frame({ out, shared: () => program.opts(), commands });
  addCommands(program, frame);
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  const before = new Set(signals.flatMap((signal) => process.listeners(signal)));
  try {
    await program.parseAsync([...words], { from: 'user' });
    return frame.code;
  } finally {
    for (const signal of signals) {
      for (const listener of process.listeners(signal)) if (!before.has(listener)) process.off(signal, listener);
    }
  }
}
