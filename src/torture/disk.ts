/**
 * A separate disk for a server: a file system in a file. It can be filled without affecting others, and its power can
 * be cut: writes that were not synced are lost, as after the kernel's normal journal recovery. Requires the right to
 * mount, and ext4.
 *
 * Killing processes is no power cut, since the kernel still writes what they left. A FUSE file system would only imitate
 * this, a trace of system calls does not test recovery, and a virtual machine is slow. The disk's own volatile cache is
 * not dropped; nats-server flushes that with the same sync.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '../domain/errors/catalogue.ts';

const run = (command: string, ...args: string[]): void => {
  execFileSync(command, args, { stdio: ['ignore', 'ignore', 'pipe'] });
};

/**
 * EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH: the file system shuts down at once and writes nothing more. This
 * uses Perl because Node has no ioctl.
 */
const SHUT_DOWN = 'open(my $d, "<", shift) or die $!; ioctl($d, 0x8004587d, my $how = pack("I", 2)) or die $!';

export class Disk {
  readonly #folder: string;
  readonly #image: string;

  private constructor(folder: string, image: string) {
    this.#folder = folder;
    this.#image = image;
  }

  /**
   * Mounts a new, empty disk on a folder.
   * @throws if this process may not mount
   */
  static mount(of: { folder: string; image: string; sizeMiB: number }): Disk {
    const { folder, image, sizeMiB } = of;
    const disk = new Disk(folder, image);
    mkdirSync(folder, { recursive: true });
    writeFileSync(image, '');
    try {
      truncateSync(image, sizeMiB << 20);
      run('mkfs.ext4', '-q', '-m', '0', image);
      disk.#attach();
      return disk;
    } catch (error) {
      rmSync(image);
      throw error;
    }
  }

  #attach(): void {
    run('mount', '-o', 'loop', this.#image, this.#folder);
  }

  get #filler(): string {
    return join(this.#folder, 'filler');
  }

  /** Uses up all free space, until `release`. */
  fill(): void {
    const block = Buffer.alloc(1 << 20);
    try {
      for (;;) writeFileSync(this.#filler, block, { flag: 'a' });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    }
  }
  release(): void {
    rmSync(this.#filler, { force: true });
  }
  get isFilled(): boolean {
    return existsSync(this.#filler);
  }

  sync(): void {
    run('sync', '-f', this.#folder);
  }

  /** From now on nothing reaches the disk. Processes with open files on it must end before `powerUp`. */
  cutPower(): void {
    run('perl', '-e', SHUT_DOWN, this.#folder);
  }
  /** Mounts the disk again, in the state after the cut. */
  powerUp(): void {
    run('umount', this.#folder);
    // Another mount namespace may still hold the dead file system, and `mount` would then reuse it for the same file.
    run('cp', '--sparse=always', this.#image, `${this.#image}.new`);
    renameSync(`${this.#image}.new`, this.#image);
    this.#attach();
  }

  dispose(): void {
    run('umount', '-l', this.#folder);
    rmSync(this.#image, { force: true });
  }
}

/** Why this process cannot make a disk and cut its power; undefined if it can. */
export function whyNoDisk(): string | undefined {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-disk-'));
  let disk: Disk | undefined;
  try {
    disk = Disk.mount({ folder: join(folder, 'disk'), image: join(folder, 'image'), sizeMiB: 8 });
    disk.cutPower();
    return undefined;
  } catch (error) {
    if (process.getuid?.() !== 0 && (error as NodeJS.ErrnoException).code === 'ENOENT') return 'this is not root';
    return messageOf(error).trim().split('\n').at(-1)?.replaceAll(`${folder}/`, '');
  } finally {
    disk?.dispose();
    rmSync(folder, { recursive: true, force: true });
  }
}
