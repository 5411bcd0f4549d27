/** What the nodes of a cluster tell of their sizes, as the one disk that a space has on them. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { isSized, usableOf } from '../../domain/storage/node-room.ts';
import type { Disk } from '../../domain/storage/room.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { nodesOf, type Servers } from '../keys/system.ts';
import type { Nodes } from '../nats/system/nodes.ts';

const FRESH_MS = 5_000;

export class NodeDisks {
  /** `free`: with an empty space. A node that is away keeps what it told last, because it has to catch up. */
  readonly #nodes = new Map<string, Disk>();
  readonly #ask: (servers: Servers) => Promise<Nodes>;
  #askedAt: number | undefined;

  constructor(ask: (servers: Servers) => Promise<Nodes> = nodesOf) {
    this.#ask = ask;
  }

  /**
   * Undefined if no node tells a size. Only the first call waits for the nodes, because asking takes long while one is away.
   * @param used Bytes of the space's history, entries and copies.
   */
  async smallest(servers: Servers, used: number): Promise<Disk | undefined> {
    if (this.#askedAt === undefined) await this.refresh(servers);
    else if (performance.now() - this.#askedAt > FRESH_MS) {
      this.#askedAt = performance.now();
      this.refresh(servers).catch(() => {});
    }
    const [least] = [...this.#nodes.values()].sort((a, b) => a.free - b.free);
    return least && { ...least, free: Math.max(0, least.free - used) };
  }

  /** @throws Plane3Error `cluster.unready`, and those of `nodesOf` */
  async refresh(servers: Servers): Promise<void> {
    const { stores, leader, replicas } = await this.#ask(servers);
    if (stores.length === 0) throw new Plane3Error('cluster.unready', { reason: 'no node reports its store' });
    const { chat, inbox, dlv } = streams(servers.space);
    for (const node of leader === null ? [] : this.#nodes.keys()) {
      if (replicas.every((peer) => peer.node !== node)) this.#nodes.delete(node);
    }
    for (const { node, size, used, streams: bytes } of stores) {
      const others = Math.max(
        0,
        [chat, inbox, dlv].reduce((rest, name) => rest - (bytes[name] ?? 0), used),
      );
      const usable = usableOf(size ?? 0);
      if (isSized(size)) this.#nodes.set(node, { size: usable, free: usable - others, node: { name: node, size } });
      else this.#nodes.delete(node);
    }
    this.#askedAt = performance.now();
  }
}
