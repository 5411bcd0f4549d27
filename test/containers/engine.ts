/** What a container engine does with an image and a service of a Compose file: volumes, a network with names, and `exec`. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Container, quoted, Run } from './container.ts';

export class Engine {
  readonly #folder = mkdtempSync(join(tmpdir(), 'plane3-engine-'));
  readonly #hosts = join(this.#folder, 'hosts');
  readonly #addresses = new Map<Container, string>();
  /** The network has no way out. */
  readonly #bridge = new Container('bridge', 'ip link add br0 up type bridge; echo ready; exec sleep 3600', {
    flags: ['--net'],
  });
  readonly #image;
  #count = 1;

  constructor(image) {
    this.#image = image;
    this.#writeHosts();
  }

  /** The folder of a named volume. A new one gets the owner that `target` has in the image. */
  volume(name: string, target: string) {
    const folder = join(this.#folder, name);
    if (!existsSync(folder)) execFileSync('cp', ['-a', join(this.#image.root, target), folder]);
    return folder;
  }

  /** Starts a container whose image is read-only. */
  async start(name: string, { command = [], volumes = [] }) {
    const { root, config } = this.#image;
    const n = ++this.#count;
    const address = `10.77.0.${n}`;
    const bind = (from, to, isReadOnly = false) =>
      `mount -o bind${isReadOnly ? ',ro' : ''} ${quoted([from, root + to])}`;
    const [uid, gid] = config.User.split(':');
    // A change of the user would otherwise clear the signal with which the container ends.
    const user = ['setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--clear-groups', '--pdeathsig=keep'];
    const enter = ['unshare', `--root=${root}`, `--wd=${config.WorkingDir}`, ...user];
    if (!existsSync(`${root}/etc/hosts`)) writeFileSync(`${root}/etc/hosts`, '');
    const script = [
      'until ip link set eth0 up 2>/dev/null; do sleep 0.05; done',
      `ip link set lo up; ip address add ${address}/24 dev eth0`,
      bind(root, '', true),
      `mount -t proc proc ${root}/proc; mount -t tmpfs tmpfs ${root}/tmp; mount -t tmpfs tmpfs ${root}/dev`,
      `cp -a /dev/null /dev/zero /dev/urandom ${root}/dev`,
      bind(this.#hosts, '/etc/hosts', true),
      ...volumes.map(({ source, target, read_only }) => bind(this.volume(source, target), target, read_only)),
      `exec ${quoted([...enter, ...this.#withEnv([...config.Entrypoint, ...command])])}`,
    ];
    const container = new Container(`${name}-${n}`, script.join('\n'), { flags: ['--net'] });
    await this.#bridge.said('ready');
    const link = `ip link add v${n} master br0 up type veth peer name eth0 netns ${await container.pid()}`;
    await new Run(['nsenter', '--net', '--target', String(await this.#bridge.pid()), ...link.split(' ')]).succeeded();
    this.#addresses.set(container, `${address} ${name} ${name}-${n}`);
    this.#writeHosts();
    void container.ended.then(() => this.#addresses.delete(container) && this.#writeHosts());
    return container;
  }

  async exec(container: Container, ...command: string[]) {
    const [uid, gid] = this.#image.config.User.split(':');
    const enter = ['nsenter', '--target', String(await container.pid()), '--mount', '--pid', '--uts', '--net'];
    return new Run([...enter, '--root', '--wd', `--setuid=${uid}`, `--setgid=${gid}`, ...this.#withEnv(command)]);
  }

  async isHealthy(container: Container) {
    const [, line] = this.#image.config.Healthcheck.Test;
    return (await (await this.exec(container, 'sh', '-c', line)).ended) === 0;
  }

  async dispose() {
    await Container.killAll();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #withEnv(command: string[]) {
    // Only the build needs the machine's certificates, which Node.js would read at each start.
    const env = this.#image.config.Env.filter((each) => !each.startsWith('NODE_EXTRA_CA_CERTS='));
    return ['/usr/bin/env', '-i', 'HOME=/home/cotal', ...env, ...command];
  }

  /** The name of a service leads to all its containers. */
  #writeHosts() {
    writeFileSync(this.#hosts, `${['127.0.0.1 localhost', ...this.#addresses.values()].join('\n')}\n`);
  }
}
