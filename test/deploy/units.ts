/** The units of deploy/, moved into a test's folder. No systemd runs them: `scriptOf` has their command lines. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';

export const UNITS = readdirSync('deploy').filter((name) => /\.(service|timer)$/.test(name));

/** @param srv Stands for /srv of the unit's machine. */
export const unitText = (name: string, srv: string): string =>
  readFileSync(`deploy/${name}`, 'utf8')
    .replaceAll('/srv/', `${srv}/`)
    .replaceAll('/opt/plane3', resolve('.'))
    .replaceAll('/usr/local/bin/nats-server', process.env.COTAL_NATS_SERVER ?? '');

/** The shell script that does what systemd does to start the unit. `env` is what `systemctl edit` would set. */
export function scriptOf(name: string, srv: string, instance = '', env: Record<string, string> = {}): string {
  const text = unitText(name, srv).replaceAll('%i', instance);
  const all = (key: string) => [...text.matchAll(new RegExp(`^${key}=(.*)$`, 'gm'))].map(([, value]) => value);
  const variables = [
    ...all('Environment'),
    ...all('EnvironmentFile')
      .filter((file) => !file.startsWith('-') || existsSync(file.slice(1)))
      .flatMap((file) => readFileSync(file.replace(/^-/, ''), 'utf8').trim().split('\n')),
    ...Object.entries(env).map((pair) => pair.join('=')),
  ];
  return [
    ...variables.map((each) => `export '${each}'`),
    `cd ${all('WorkingDirectory')[0] ?? '/'}`,
    ...all('ExecStart').map((line, n, { length }) => (n === length - 1 ? `exec ${line}` : line)),
  ].join('\n');
}
