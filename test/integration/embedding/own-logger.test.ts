/** A program logs plane3's events through its own pino or winston. */
import { spawnSync } from 'node:child_process';
import { pino } from 'pino';
import { expect, it } from 'vitest';
import { openJournal } from '../../../src/services/log.ts';

function program(text: string) {
  const words = ['--conditions=plane3-source', '--no-warnings', '--input-type=module', '-e', text];
  const ran = spawnSync(process.execPath, words, { encoding: 'utf8' });
  expect(ran.status, ran.stderr).toBe(0);
  return ran;
}

it('each event of a mesh is a record of the logger, with a level and a message, and stderr stays empty', () => {
  const { stdout, stderr } = program(`
    import { pino } from 'pino';
    import { openJournal } from 'plane3/manager';
    import { startMesh } from 'plane3/testing';
    const journal = openJournal({ process: 'shop', logger: pino({ level: 'debug' }) });
    const mesh = await startMesh({ journal });
    const scout = await mesh.manager.agent('scout', { post: ['team.>'] }, { journal });
    await scout.post({ channel: 'team.plan', text: 'hello' });
    await scout.close();
    await mesh.stop();`);
  const records = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const serving = records.filter(({ plane3 }) => plane3.event === 'manager.serving');
  expect(serving).toMatchObject([
    { level: 30, msg: expect.stringContaining(' '), plane3: { process: 'shop', space: 'main' } },
  ]);
  expect(records.some(({ msg, plane3 }) => msg === plane3.event)).toBe(true);
  expect(stderr).toBe('');
});

it('winston gets the sentence and the facts, also of a sentence with a placeholder of its own', () => {
  const { stdout } = program(`
    import winston from 'winston';
    import { openJournal } from 'plane3/client';
    const logger = winston.createLogger({ transports: [new winston.transports.Console()] });
    for (const each of [logger, logger.child({ shop: 1 })])
      openJournal({ process: 'shop', logger: each }).tell('manager.doubt', { why: '100%s' });`);
  const record = {
    level: 'warn',
    message: expect.stringContaining('100%s'),
    plane3: { event: 'manager.doubt', why: '100%s' },
  };
  expect(
    stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toMatchObject([record, record]);
});

it('without a level, a journal writes the records of warnings to stderr, and not those of lower levels', () => {
  const { stderr } = program(`
    import { openJournal } from 'plane3/client';
    const journal = openJournal({ process: 'shop' });
    journal.tell('manager.serving', { space: 'main' });
    journal.tell('manager.doubt', { why: 'x' });`);
  expect(stderr.match(/"event":"[^"]+"/g)).toEqual(['"event":"manager.doubt"']);
});

it.each([
  [undefined, 2],
  ['warn', 1],
  ['silent', 0],
])('with the level %s, the logger gets %i of a notice and a warning', (level, count) => {
  const lines = [];
  const journal = openJournal({ process: 'shop', level, logger: pino({}, { write: (line) => lines.push(line) }) });
  journal.tell('manager.serving', { space: 'main' });
  journal.tell('manager.doubt', { why: 'x' });
  expect(lines).toHaveLength(count);
});

it.each([
  [{ logger: { info() {} } }, /"logger".*no method "debug"/],
  [{ logger: null }, /"logger"/],
  [{ logger: console, file: 'a.log' }, /"file"/],
  [{ logger: console, format: 'json' }, /"format"/],
  [{ logger: console, level: 'loud' }, /"level"/],
])('an option that cannot be used is refused by name: %#', (options, message) => {
  expect(() => openJournal({ process: 'shop', ...options })).toThrow(message);
});
