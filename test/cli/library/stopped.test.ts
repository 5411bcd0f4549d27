/** A part of the library that was stopped keeps no program alive. */
import { expect, it } from 'vitest';
import { RunningMesh } from '../../support/running-mesh.ts';

const mesh = new RunningMesh();

it('no timer is left after stop() of a daemon, and close() of a client or workstation', async () => {
  const { credsPath } = await mesh.add('ann');
  await mesh.ws.shell('mkdir secrets; cp .cotal/space.*/*.creds secrets; cotal down delivery');
  const program = `${process.execPath} --conditions=plane3-source ${import.meta.dirname}/../../support/stopping-program.ts`;
  const { code, stdout, stderr } = await mesh.ws.shell(`${program} ${mesh.ws.root} ${mesh.url} ${credsPath}`);
  expect(code, stderr).toBe(0);
  const reports = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(reports.filter(({ left }) => left.length > 0)).toEqual([]);
  expect(reports).toHaveLength(3);
});
