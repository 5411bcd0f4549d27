/** Runs the recipes of the manual as they are printed. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { RunningMesh } from '../support/running-mesh.ts';

const mesh = new RunningMesh();
const { root } = mesh.ws;
const [intro, ...recipes] = readFileSync('docs/recipes.md', 'utf8')
  .split(/^## /m)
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
systemctl() { $(sed -n "/^ExecStart=/{ s/^ExecStart=//; s,%i,\${3#*@},g; s,/srv/mesh,$PWD,g; s,/opt/plane3,${resolve('.')},g; p; }" "units/\${3%@*}@.service") & }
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
