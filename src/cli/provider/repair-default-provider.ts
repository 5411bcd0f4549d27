/**
 * `cotal repair default-provider`: repairs agents that were registered under the provider "default" by mistake. Each
 * call runs one step. The first step changes nothing, and every change needs an explicit approval.
 */
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { REPAIR_STEPS, type RepairEnd, type RepairStep } from '../../machines/provider/repair-run.machine.ts';
import { commandOf, type EmittedFolder, emitStep, readResults } from '../../provider/repair/emitted.ts';
import type { Approver } from '../../provider/repair/ports.ts';
import type { RepairReport } from '../../provider/repair/reports.ts';
import { runRepair } from '../../provider/repair/run.ts';
import { sqliteRepairDatabase } from '../../provider/repair/sqlite-database.ts';
import { executeLocal } from '../../provider/server/dev.ts';
import { readIfThere, writeAtomic } from '../../services/local/workspace/files.ts';
import type { ExitCode } from '../shared/failure.ts';
import { integerIn, oneOf } from '../shared/flags.ts';
import { type Call, type Define, examples } from '../shared/frame.ts';

interface Flags {
  readonly step?: RepairStep;
  readonly db?: string;
  readonly emit?: string;
  readonly results?: string;
  readonly snapshot?: string;
  readonly confirm?: string;
  readonly includeUsed?: boolean;
  readonly audit?: string;
  readonly now?: number;
  readonly database: string;
  readonly local?: boolean;
  readonly persistTo: string;
}

const LAST_SECOND = 2 ** 31 - 1;

export const define: Define = (command, frame) => {
  command
    .option('--step <step>', `what to do: ${REPAIR_STEPS.join(', ')}`, oneOf('--step', REPAIR_STEPS))
    .option('--db <file>', 'database file of "cotal hosted serve", or a backup of it')
    .option('--emit <dir>', 'for D1: write the SQL to this directory, and print the command that runs it')
    .option('--results <file>', 'with --emit: read the output of that command from this file')
    .option('--snapshot <id>', 'id of the snapshot, printed by --step snapshot')
    .option('--confirm <text>', 'approval in advance: "apply ID COUNT" or "rollback ID COUNT" (default: ask for it)')
    .option('--include-used', 'also roll back agents that have been used since the repair')
    .option('--audit <file>', 'log file for all steps (default: next to the database, or in the --emit directory)')
    .option(
      '--now <seconds>',
      'for a backup of a database: the time at which it was made, in Unix seconds',
      integerIn('--now', 0, LAST_SECOND),
    )
    .option('--database <name>', 'with --emit: name of the D1 database', 'plane3-provider')
    .option('--local', 'with --emit: run it immediately on the local database of "cotal hosted dev"')
    .option('--persist-to <dir>', 'with --local: directory of "cotal hosted dev"', '.wrangler-state')
    .action(
      frame.action(async (call, flags: Flags): Promise<ExitCode> => {
        if ((flags.db === undefined) === (flags.emit === undefined)) throw new Plane3Error('repair.where', {});
        if (flags.emit !== undefined && flags.results !== undefined)
          return printOutcome(
            call,
            flags,
            readResults({ folder: folderAt(flags.emit), text: readIfThere(flags.results) ?? '' }),
          );
        const { step, snapshot } = flags;
        if (step === undefined) throw new Plane3Error('repair.step', {});
        if (snapshot === undefined && flags.emit === undefined && ['apply', 'verify', 'rollback'].includes(step))
          throw new Plane3Error('repair.snapshot-id', { step });
        return flags.emit === undefined
          ? direct(call, flags, step, flags.db ?? '')
          : emit(call, flags, step, flags.emit);
      }),
    );
  examples(
    command,
    'cotal repair default-provider --db ./hosted.db --step dry-run',
    'cotal repair default-provider --db ./hosted.db --step snapshot',
    "cotal repair default-provider --db ./hosted.db --step apply --snapshot snap_1 --confirm 'apply snap_1 3'",
    'cotal repair default-provider --emit ./run --step dry-run --database plane3-provider',
    'cotal repair default-provider --emit ./run --results ./run/dry-run.out.json',
  );
};

const common = ({ snapshot, includeUsed, now }: Flags) => ({
  snapshot,
  includeUsed: includeUsed === true,
  now: now ?? null,
  newId: () => randomBytes(6).toString('hex'),
});

async function direct(call: Call, flags: Flags, step: RepairStep, db: string): Promise<ExitCode> {
  const database = sqliteRepairDatabase(db);
  // Nothing is changed if the log cannot be written.
  appendAudit(flags);
  const outcome = await runRepair({
    step,
    database,
    approver: approverOf(call, flags),
    ...common(flags),
  });
  const { report, wanted, ...end } = outcome;
  return printOutcome(call, flags, report, end, wanted);
}

async function emit(call: Call, flags: Flags, step: RepairStep, path: string): Promise<ExitCode> {
  const folder = folderAt(path);
  const { file, wanted, snapshot, ...end } = await emitStep({
    step,
    folder,
    approver: approverOf(call, flags),
    ...common(flags),
  });
  const at = new Date().toISOString();
  if (file === null) return printOutcome(call, flags, { step, snapshot, run: '', at }, end, wanted);
  const command = commandOf({ folder: path, step, database: flags.database });
  appendAudit(flags, { step, snapshot, at, written: file, approvedAs: wanted });
  if (flags.local !== true) {
    const sql = join(path, file);
    const results = join(path, `${step}.out.json`);
    call.out.answer(
      { step, snapshot, sql, command, results },
      `✓ wrote ${step} to ${sql}; nothing was changed yet\n  run   ${command}\n  then  cotal repair default-provider --emit '${path}' --results '${results}'`,
    );
    return 0;
  }
  const text = await executeLocal({
    persistTo: flags.persistTo,
    sql: folder.read(file) ?? '',
    say: (line) => call.out.remark(`  ${line}`),
  });
  folder.write(`${step}.out.json`, text);
  return printOutcome(call, flags, readResults({ folder, text }));
}

function folderAt(path: string): EmittedFolder {
  return {
    path,
    read: (name) => readIfThere(join(path, name)),
    write: (name, text) => writeAtomic(join(path, name), text, 0o600, 0o700),
  };
}

/** The approval comes from `--confirm` or is typed at a terminal. Without either, there is none. */
function approverOf(call: Call, { confirm }: Flags): Approver {
  return {
    async ask(wanted) {
      if (confirm !== undefined) return confirm;
      if (process.stdin.isTTY !== true) return undefined;
      call.out.remark(`  Type "${wanted}" to continue. Anything else cancels.`);
      const lines = createInterface({ input: process.stdin, output: process.stderr });
      try {
        return await lines.question('> ');
      } finally {
        lines.close();
      }
    },
  };
}

function appendAudit(flags: Flags, ...records: readonly object[]): void {
  const path = flags.audit ?? (flags.emit === undefined ? `${flags.db}.repair.jsonl` : join(flags.emit, 'audit.jsonl'));
  mkdirSync(dirname(path), { recursive: true });
  const lines = records.map((record) => `${JSON.stringify(record)}\n`);
  appendFileSync(path, lines.join(''), { mode: 0o600, flush: true });
}

const WHY: Readonly<Record<string, string>> = {
  'no-snapshot': 'this snapshot does not exist; create one with --step snapshot',
  'not-applied': 'this snapshot was never applied',
  undone: 'this snapshot was rolled back; create a new one with --step snapshot',
  'not-approved': 'it was not approved',
};

/** Prints the outcome of a step, and appends it to the audit log. */
function printOutcome(
  call: Call,
  flags: Flags,
  report: RepairReport,
  end?: RepairEnd,
  wanted: string | null = null,
): ExitCode {
  const { out } = call;
  const isRefused = end?.end === 'refused';
  const isFailed = end?.end === 'failed';
  const isUnverified = (report.poisoned?.length ?? 0) > 0;
  const reason = isRefused
    ? `${WHY[end.refusal ?? ''] ?? end.refusal}${end.refusal === 'not-approved' ? `; the approval must be exactly "${wanted}"` : ''}`
    : isFailed
      ? end.message
      : null;
  const record = { ...report, end: end?.end ?? 'read', ...(reason === null ? {} : { reason, refusal: end?.refusal }) };
  out.answer(record, textOf(report, flags, reason));
  appendAudit(flags, {
    ...report,
    end: end?.end ?? 'read',
    approvedAs: wanted,
    ...(reason === null ? {} : { reason }),
  });
  return isFailed ? 1 : isRefused || isUnverified ? 2 : 0;
}

function textOf(report: RepairReport, { db }: Flags, reason: string | null): string {
  const { step, snapshot, rows = [], changed, leftAlone = [], poisoned = [], kept } = report;
  if (reason !== null) return `✗ ${step} changed nothing: ${reason}`;
  const what = db === undefined ? '' : ` of ${basename(db)}`;
  const head: Record<RepairStep, string> = {
    'dry-run': `✓ ${rows.length} agents${what} would be changed; nothing was changed yet`,
    snapshot:
      kept === true
        ? `✓ snapshot ${snapshot} already exists and was kept`
        : `✓ snapshot ${snapshot} has ${changed?.length ?? 0} agents; to apply it, use --snapshot ${snapshot} --confirm 'apply ${snapshot} ${changed?.length ?? 0}'`,
    apply: `✓ ${changed?.length ?? 0} agents were changed`,
    verify:
      poisoned.length === 0
        ? `✓ all ${rows.length} agents are correct`
        : `✗ ${poisoned.length} agents are still wrong, or wrong again`,
    rollback: `✓ ${changed?.length ?? 0} agents were restored`,
  };
  return [
    head[step],
    ...rows.map(
      (row) =>
        `  ${row.agent_id} on ${row.node_id}: cursor ${row.cursor}, ${row.above} above it (${row.lowest ?? '-'} to ${row.highest ?? '-'}), ${row.expired} expired, ${row.hidden} hidden`,
    ),
    ...(changed ?? []).map((id) => `  ${id}`),
    ...poisoned.map((id) => `  ✗ ${id}`),
    ...leftAlone.map(({ agent_id, why }) => `  ! ${agent_id} was not changed: ${why.replaceAll('_', ' ')}`),
  ].join('\n');
}
