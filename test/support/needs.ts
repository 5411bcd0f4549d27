/** What some groups of tests need of the machine. Nothing here installs anything. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { whyNoDisk } from '../../src/torture/disk.ts';

export interface Need {
  readonly what: string;
  /** Why this machine does not have it; undefined if it does. */
  lack(): string | undefined;
}

const onPath = (name: string): string | undefined =>
  (process.env.PATH ?? '')
    .split(delimiter)
    .map((folder) => join(folder, name))
    .find((path) => existsSync(path));

export const programs = (...names: string[]): Need => ({
  what: names.join(' and '),
  lack: () => {
    const missing = names.filter((name) => onPath(name) === undefined);
    return missing.length === 0 ? undefined : `not on PATH: ${missing.join(', ')}`;
  },
});

export const disks: Need = { what: 'the right to mount (root), mkfs.ext4 and perl', lack: whyNoDisk };

export const findChromium = (): string | undefined =>
  [process.env.COTAL_CHROMIUM ?? ['chromium', 'chromium-browser', 'google-chrome'].map(onPath)]
    .flat()
    .find((path) => path !== undefined && existsSync(path));

export const chromium: Need = {
  what: 'Chromium',
  lack: () => (findChromium() === undefined ? 'install the package "chromium", or set COTAL_CHROMIUM' : undefined),
};

export const relayBrokers: Need = {
  what: 'the published relay brokers',
  lack: () => (existsSync('node_modules/relay-broker-current') ? undefined : 'they are installed on linux-x64 only'),
};

export const registry: Need = {
  what: 'the npm registry',
  lack: () => {
    const { status } = spawnSync('npm', ['view', 'xstate', 'version', '--prefer-offline'], { timeout: 120_000 });
    return status === 0 ? undefined : '"npm view xstate" failed';
  },
};

export const namespaces: Need = {
  what: 'a network namespace of its own, with unshare, nsenter and ip',
  lack: () => {
    const works = spawnSync('unshare', ['-rn', 'ip', 'link', 'set', 'lo', 'up']).status === 0;
    return (
      programs('unshare', 'nsenter', 'ip').lack() ?? (works ? undefined : '"unshare -rn ip link set lo up" failed')
    );
  },
};

export const containers: Need = {
  what: 'pid and network namespaces of its own, with unshare, nsenter, ip and flock',
  lack: () => {
    const works = spawnSync('unshare', ['-rnupf', '--mount-proc', 'true']).status === 0;
    return (
      programs('unshare', 'nsenter', 'ip', 'flock').lack() ??
      (works ? undefined : '"unshare -rnupf --mount-proc true" failed')
    );
  },
};

export const otherUsers: Need = {
  what: 'the right to change the user (root), with setpriv',
  lack: () =>
    spawnSync('setpriv', ['--reuid', '65534', 'true']).status === 0 ? undefined : '"setpriv --reuid 65534 true" failed',
};
