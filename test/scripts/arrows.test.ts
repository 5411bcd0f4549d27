import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { faults, importsOf } from '../../scripts/arrows.ts';
import { filesWith } from '../support/scan.ts';

describe('the import check', () => {
  let root: string;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'plane3-arrows-'));
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  /** The faults of a tree that consists of these files. */
  function faultsOf(files: Readonly<Record<string, string>>): string[] {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, name)), { recursive: true });
      writeFileSync(join(root, name), text);
    }
    return faults(root);
  }

  it('the import check accepts allowed imports between layers: src/machines from src/domain, a service from ports.ts', () => {
    const found = faultsOf({
      'src/domain/names.ts': "import { z } from 'zod';\nexport const a = z;",
      'src/machines/lease.machine.ts': "import { setup } from 'xstate';\nimport { a } from '../domain/names.ts';",
      'src/services/ports.ts': "import type { a } from '../domain/names.ts';",
      'src/services/nats/lease.ts':
        "import { connect } from '@nats-io/transport-node';\nimport type { P } from '../ports.ts';",
    });
    expect(found).toEqual([]);
  });

  it('the import check refuses I/O packages in src/domain and src/machines, and one adapter importing another', () => {
    const found = faultsOf({
      'src/domain/names.ts': "import { readFileSync } from 'node:fs';",
      'src/machines/lease.machine.ts': "import 'node:timers';\nimport pino from 'pino';",
      'src/services/nats/lease.ts': "import { b } from '../local/lease.ts';",
      'src/services/local/lease.ts': 'export const b = 1;',
    });
    expect(found).toEqual(
      [
        'src/domain/names.ts: must not import package node:fs',
        'src/machines/lease.machine.ts: must not import package node:timers',
        'src/machines/lease.machine.ts: must not import package pino',
        'src/services/nats/lease.ts: must not import src/services/local/lease.ts',
      ].sort(),
    );
  });

  it('the import check refuses a file in src/domain that imports from src/services', () => {
    const found = faultsOf({
      'src/domain/names.ts': "import { c } from '../services/ports.ts';",
      'src/services/ports.ts': 'export const c = 1;',
    });
    expect(found).toEqual(['src/domain/names.ts: must not import src/services/ports.ts']);
  });

  it('the import check allows internals of the NATS libraries in one folder', () => {
    const deep = "import type { Parser } from '@nats-io/nats-core/internal';";
    const found = faultsOf({
      'src/services/nats/internals/a.ts': deep,
      'src/services/nats/b.ts': deep,
      'src/client/c.ts': 'export const bytesOf = (message) => message._rdata;',
    });
    expect(found).toEqual([
      'src/client/c.ts: only src/services/nats/internals/ may use _rdata',
      'src/services/nats/b.ts: only src/services/nats/internals/ may use @nats-io/nats-core/internal',
    ]);
  });

  it('the import check lets one folder interpret the verdicts, and declare a post released', () => {
    const verdicts = "import { disposition } from '../../../domain/reader/disposition.ts';";
    const cast = 'export const release = (post) => post as Released<Message>;';
    const found = faultsOf({
      'src/domain/reader/disposition.ts': 'export const disposition = 1;',
      'src/services/reader/access/a.ts': `${verdicts}\n${cast}`,
      'src/services/daemon/jobs/b.ts': verdicts,
      'src/services/reader/queries/c.ts': cast,
    });
    expect(found).toEqual([
      'src/services/daemon/jobs/b.ts: only src/services/reader/access/ may use "disposition.ts"',
      'src/services/reader/queries/c.ts: only src/services/reader/access/ may use "as Released"',
    ]);
  });

  it('the import check reports an import cycle with its path', () => {
    const found = faultsOf({
      'src/domain/a.ts': "import { b } from './b.ts';\nexport const a = b;",
      'src/domain/b.ts': "import { c } from './c.ts';\nexport const b = c;",
      'src/domain/c.ts': "import { a } from './a.ts';\nexport const c = a;",
    });
    expect(found).toHaveLength(1);
    expect(found[0]).toMatch(/^cycle: src\/domain\/(\w)\.ts → .* → src\/domain\/\1\.ts$/);
  });

  it.each(['index', 'utils', 'util', 'helpers'])(
    'the import check refuses a source file with the catch-all name %s.ts',
    (name) => {
      expect(faultsOf({ [`src/domain/${name}.ts`]: 'export {};' })).toEqual([
        `src/domain/${name}.ts: barrels and catch-all files are not wanted`,
      ]);
    },
  );

  it('the import check refuses a file that only re-exports others (a barrel), whatever its name', () => {
    const found = faultsOf({
      'src/domain/a.ts': 'export const a = 1;',
      'src/domain/b.ts': 'export const b = 1;',
      'src/domain/everything.ts': "export * from './a.ts';\nexport * from './b.ts';\n",
    });
    expect(found).toEqual(['src/domain/everything.ts: barrels and catch-all files are not wanted']);
  });

  it('the import check allows re-exports in an entry point of the package', () => {
    const found = faultsOf({
      'src/client/join.ts': 'export const join = 1;',
      'src/client/client.ts': "/** What agents import. */\nexport { join } from './join.ts';",
    });
    expect(found).toEqual([]);
  });

  it('the import check reports a file outside the known layers, and an import of a missing file', () => {
    const found = faultsOf({
      'src/misc/a.ts': 'export {};',
      'src/domain/b.ts': "import { gone } from './gone.ts';",
    });
    expect(found).toEqual([
      'src/domain/b.ts: imports ./gone.ts, which is not there',
      'src/misc/a.ts: lies in no known part of the tree',
    ]);
  });

  it('the import check finds static, type, dynamic and re-exporting imports, but none in comments', () => {
    const source = [
      "import a from 'a';",
      "import { b,\n  c } from 'b';",
      "import type { d } from 'd';",
      "export * from 'e';",
      "export { f } from 'f';",
      "import 'g';",
      "const h = await import('h');",
      "// import i from 'i' is a comment",
    ].join('\n');
    expect(importsOf(source)).toEqual(['a', 'b', 'd', 'e', 'f', 'g', 'h']);
  });
});

it('no source file except connect.ts imports the NATS driver’s connect functions', () => {
  const dials = /import (\* as \w+|\{[^}]*\b(connect|wsconnect)\b[^}]*\}) from '@nats-io\//;
  expect(filesWith(dials, 'src/**/*.ts', 'test/support/**/*.ts')).toEqual(['src/services/nats/connection/connect.ts']);
});

it('the import check fails when it is run on a folder without source files', () => {
  expect(faults('docs')).toEqual(['docs: has no sources']);
});
