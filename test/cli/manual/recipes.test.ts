/** Runs the recipes of the manual as they are printed. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { addAgent, grantAgent } from '../../../src/manager/embed.ts';
import { addHostedWorkspace } from '../../../src/provider/server/serve.ts';
import { joinDurably } from '../../support/agents.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh();
const { root } = mesh.ws;
const [intro, ...recipes] = readFileSync('docs/recipes.md', 'utf8')
  .split(/^## /m)
  // The recipe that is a program has a test of its own.
  .filter((section) => !section.includes('```js'))
  .map((section) => {
    const block = (kind: string) => new RegExp(`^\`\`\`${kind}\n(.*?)^\`\`\``, 'ms').exec(section)?.[1];
    return { title: section.split('\n')[0], script: block('sh'), prints: block('text') };
  });

const here = (text: string): string =>
  text
    .replaceAll('/srv/mesh', root)
    .replaceAll('/opt/plane3', resolve('.'))
    .replaceAll('/etc/systemd/system', `${root}/units`);

/** Workers end with the script. `systemctl` starts the command of the unit that was copied. */
const PRELUDE = `trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
systemctl() {
  . "workers/\${3#*@}.env"
  eval "exec $(sed -n "/^ExecStart=/{ s/^ExecStart=//; s,%i,\${3#*@},g; s,/srv/mesh,$PWD,g; s,/opt/plane3,${resolve('.')},g; p; }" "units/\${3%@*}@.service")" &
}
`;

async function run(script: string): Promise<string> {
  writeFileSync(`${root}/recipe.sh`, PRELUDE + here(script));
  const { code, stdout, stderr } = await mesh.ws.shell('exec bash -e recipe.sh');
  expect(code, stdout + stderr).toBe(0);
  return stdout.replace(/^(✓|!| {2}credential:) .*\n/gm, '');
}

beforeAll(async () => {
  expect(recipes.length).toBeGreaterThan(5);
  mkdirSync(`${root}/units`);
  await run(intro.script);
});

it.each(recipes)('the recipe $title prints what the page shows', async ({ script, prints }) => {
  expect(await run(script)).toBe(prints);
});

it('the approver is told of a question, and is asked again after a typo', async () => {
  const [listening] = /^cotal listen .*?^done$/ms.exec(readFileSync('docs/recipes.md', 'utf8'));
  const script = `
    mkdir stand-ins
    printf '#!/bin/sh\\necho "$2" >> told\\n' > stand-ins/notify-send && chmod +x stand-ins/notify-send
    PATH=$PWD/stand-ins:$PATH
    set -m
    { ${listening}; } &
    listener=$!
    set +m
    cotal work --as tester --reply -- cat &
    cotal post --to release v2 --id release-2 --as me
    for answer in yse no; do
      cotal work --as release --reply --until-empty -- sh release.sh
      until [ -s told ]; do sleep 0.1; done
      cotal answer --as ann --json | jq -r '.parts[0].text'
      cotal post --to release $answer --reply-to "$(cotal answer --as ann --json | jq -r .id)" --as ann
      while cotal job release-2 --to release --as me | grep -q waiting; do sleep 0.1; done
    done
    kill -- -$listener
    cotal work --as release --reply -- sh release.sh &
    cotal ask --to release --id release-2 --as me
    head -n 1 told`;
  const question = 'v2; release it, yes or no?\n';
  expect(await run(script)).toBe(
    `${question}your last answer was unclear: ${question}held back v2\nRun: cotal answer --as ann\n`,
  );
});

it('the release parks a post of another sender, and asks nobody', async () => {
  const script = `
    cotal post --to release 'no, stop v5' --as ann
    cotal work --as release --reply --until-empty -- sh release.sh
    cotal parked --as release --json | jq .exitCode
    cotal answer --as ann`;
  expect(await run(script)).toBe('65\nno question awaits your answer\n');
});

it('the pipeline keeps its open step when its worker stops, and cancels it when its job is cancelled', async () => {
  const boss = await mesh.connect(await addAgent(mesh.station, { name: 'boss', direct: true }));
  await boss.post({ to: 'planner', id: 'PR 1', text: 'the logout page' });
  const step = async () => (await mesh.shell(`cotal job 'PR 1'`)).output.split('\n')[1];
  const startPlanner = async () => {
    const planner = mesh.ws.start('work --as planner --reply --limit 1 -- sh plan.sh'.split(' '), {
      cwd: root,
      env: { PATH: `${resolve('bin')}:${process.env.PATH}` },
    });
    onTestFinished(() => planner.kill('SIGKILL'));
    await mesh.ws.said(planner, 'no reader of coder');
    return planner;
  };
  const stopped = await startPlanner();
  stopped.kill('SIGTERM');
  await stopped.ended;
  expect(await step()).toMatch(/coder.*queued(?!.*orphan)/);
  const cancelled = await startPlanner();
  await boss.cancel({ to: 'planner', id: 'PR 1' });
  await cancelled.ended;
  const coder = await mesh.shell('cotal work --as coder --reply --limit 1 -- cat');
  expect(coder.output).not.toContain('starts');
  expect(await step()).toMatch(/coder.*cancelled/);
});

it("the recipes' workers take any id, and posts from channels, mentions and a hosted plane", async () => {
  const digest = readdirSync(`${root}/files`)[0];
  const jobs = [
    ['lawyer', 'clause 9', 'clause 9'],
    ['pool', '5', '25'],
    ['planner', 'a\\nb', 'approved: code for a\\nb'],
    ['tutor', 'Hello.', 'Hello.'],
    ['counter', digest, '500000'],
    ['clerk', 'file', 'FILE'],
  ];
  const db = `${root}/hosted.db`;
  const { key } = await addHostedWorkspace({ db, name: 'acme' });
  const start = (words: unknown[]) => {
    const running = mesh.ws.start(words, { env: { COTAL_WORKSPACE_KEY: key } });
    onTestFinished(() => running.kill('SIGKILL'));
    return running;
  };
  const server = start(['hosted', 'serve', '--db', db, '--port', 0, '--json']);
  const url = await until(() => JSON.parse(server.stdout()).url, server.stderr, 90_000);
  const api = (path: string, body: object) =>
    fetch(`${url}/v1/${path}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${key}` },
      body: JSON.stringify(body),
    });
  await mesh.ws.run(['channel', 'set', 'team.live', '--class', 'live']);
  for (const [name, text] of jobs) {
    const granted = await grantAgent(mesh.station, {
      principal: `local.${name}`,
      read: ['team.>', 'hosted.>'],
      post: ['team.>'],
    });
    await joinDurably(await mesh.connect(granted), `team.${name}`);
    await api('agents', { name });
    await api('dm', { to: name, text });
  }
  start(['provider', '--url', url, '--node-id', 'n1', ...jobs.flatMap(([name]) => ['--map', `${name}=local.${name}`])]);
  const workers = recipes.flatMap(({ script }) => script.match(/^.* &$|^systemctl .*/gm) ?? []).join('\n');
  const ran = run(`{\n${workers}\n} > printed\nuntil [ -e over ]; do sleep 0.2; done`);
  const direct = await mesh.connect(await addAgent(mesh.station, { name: 'x'.repeat(64), direct: true }));
  const plain = await mesh.member('plain');
  const answers = await Promise.all(
    jobs.map(async ([name, text]) => {
      const asked = [
        direct.ask({ to: name, text, id: `fix/login ${name}`, contextId: 'é'.repeat(33) }),
        plain.ask({ channel: `team.${name}`, text, id: 'PR #17', contextId: '../PR #17' }),
        plain.ask({ channel: 'team.live', text, id: `-${name}`, mentions: [name] }),
      ];
      return [...new Set((await Promise.all(asked)).map(textOf))];
    }),
  );
  // A reply to a hosted direct message is printed.
  const printed = () => readFileSync(`${root}/printed`, 'utf8').trim().split('\n').sort();
  await until(() => printed().length === jobs.length, printed, 90_000).finally(() => writeFileSync(`${root}/over`, ''));
  await ran;
  expect(answers).toEqual(jobs.map(([, , answer]) => [answer]));
  expect(printed()).toEqual(answers.flat().sort());
}, 300_000);
