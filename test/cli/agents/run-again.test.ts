import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { openManager } from '../../../src/embedding/manager.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { letIn } from '../../support/revocations.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();
/** Without a manager, the process of a command does all its work. */
const ws = new Workstation();
let url: string;

async function ran(line: string, code = 0) {
  const result = await ws.run(line.split(' '));
  expect(result.code, `${line}\n${result.stdout}\n${result.stderr}`).toBe(code);
  return result;
}

/** False if the command has fewer writes. */
async function killed(line: string, nth: number) {
  const NODE_OPTIONS = `--require "${resolve('test/support/kill-after-write.cjs')}"`;
  const { code, stderr } = await ws.run(line.split(' '), {
    env: { NODE_OPTIONS, KILL_AFTER: `${nth}`, KILL_FOLDER: ws.folder },
  });
  expect([null, 0], stderr).toContain(code);
  return code === null;
}

/** @param prepare Gives the command line, and what follows its kill. */
async function atEachWrite(leastWrites: number, prepare) {
  for (let nth = 1; ; nth++) {
    const { line, afterKill } = await prepare(nth);
    if (!(await killed(line, nth))) {
      expect(nth).toBeGreaterThan(leastWrites);
      return void (await ran('doctor'));
    }
    await afterKill(() => ran(line));
  }
}

const credsOf = (name: string) => ws.read(`space.KEY/agents/local.${name}.creds`);
const inboxOf = async (name: string) => (await ran(`inbox --confirm --as ${name}`)).stdout;
async function gets(name: string, to: string) {
  await ran(`post ${to} for-${name} --as alice`);
  expect(await inboxOf(name)).toContain(`for-${name}`);
}

beforeAll(async () => {
  url = (await ran('up --detach --port 0 --durability relaxed --json')).json().broker.url;
  await ran('agent add alice --direct --post jobs');
  await ran('agent add bob --direct --read jobs');
  await ran('join jobs --as bob');
});
afterAll(() => ws.dispose());

it('agent grant narrows an agent', async () => {
  await atEachWrite(6, async () => {
    await ran('agent grant bob --read jobs,news --post news');
    const before = credsOf('bob');
    return {
      line: 'agent grant bob --read jobs --post jobs',
      async afterKill(again) {
        await again();
        expect(await letIn(url, before, credsOf('bob'))).toEqual([false, true]);
      },
    };
  });
  await gets('bob', 'jobs');
});

async function replacesCredential(line: string) {
  await atEachWrite(6, () => {
    const before = credsOf('bob');
    return {
      line,
      async afterKill(again) {
        await again();
        expect(await letIn(url, before, credsOf('bob'), credsOf('alice'))).toEqual([false, true, true]);
      },
    };
  });
  await gets('bob', 'jobs');
}

it('agent rotate replaces a credential', () => replacesCredential('agent rotate bob'));

it('agent resign replaces all credentials', () => replacesCredential('agent resign --all'));

it('backup writes a whole file', async () => {
  await atEachWrite(3, (nth) => {
    const file = join(ws.folder, `${nth}.backup`);
    return {
      line: `backup ${file}`,
      async afterKill(again) {
        await again();
        await ran(`restore ${file} --root ${file}.restored`);
      },
    };
  });
});

it('purge removes a pending post, and no other', async () => {
  await atEachWrite(2, async (nth) => {
    await ran('post jobs unwanted --as alice');
    await ran(`post --to bob kept${nth} --as alice`);
    await ran('inbox --as bob --no-confirm');
    return {
      line: 'purge --channel jobs --yes',
      async afterKill(again) {
        await again();
        const left = (await inboxOf('bob')) + (await ran('channel history jobs --as bob')).stdout;
        expect(left).toContain(`kept${nth}`);
        expect(left).not.toContain('unwanted');
      },
    };
  });
});

// After resign, which has writes for each agent.
it('agent add finishes what it began, which doctor names until then', async () => {
  await atEachWrite(8, (nth) => ({
    line: `agent add a${nth} --direct`,
    async afterKill(again) {
      const isListed = (await ran('agent list')).stdout.includes(`a${nth} `);
      const isComplete = credsOf(`a${nth}`) !== undefined;
      if (isListed && !isComplete) expect((await ran('doctor', 1)).stdout).toContain(`interrupted: local.a${nth}`);
      if (isComplete) expect((await ran(`agent add a${nth}`, 1)).stderr).toContain('already exists');
      else await again();
      await gets(`a${nth}`, `--to a${nth}`);
    },
  }));
});

const AFTER_ACL_ROW = 6;

it('an interrupted add is also finished by doctor --fix and by an add with another grant, and can be retired', async () => {
  for (const name of ['fixed', 'other', 'gone']) await killed(`agent add ${name} --direct --post jobs`, AFTER_ACL_ROW);
  await ran('agent add other --post news');
  await ran('post news allowed --as other');
  await ran('post jobs refused --as other', 1);
  await ran('agent retire gone');
  expect((await ran('doctor --fix')).stderr.match(/finished adding.*/g)).toEqual(['finished adding local.fixed']);
  await gets('fixed', '--to fixed');
});

it('manager.agent finishes an interrupted add, also if it is called twice at once', async () => {
  await killed('agent add own --direct', AFTER_ACL_ROW - 2);
  const manager = await openManager({ root: ws.root, signals: false, journal: { tell() {} } });
  onTestFinished(() => manager.stop());
  for (const agent of await Promise.all([1, 2].map(() => manager.agent('own', { direct: true })))) await agent.close();
  await gets('own', '--to own');
});
