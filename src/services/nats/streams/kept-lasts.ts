/**
 * Keeps the last messages of subjects for as long as their stream is unchanged. Every read still goes to the broker, but
 * asks only for the stream's version: one small answer in place of one for each subject.
 *
 * A message is kept under a version that was seen before the message was read. No version comes back, so whenever it is
 * seen again, nothing has changed in between.
 */
import type { Silent } from '../../ports.ts';
import type { Single } from './direct-get.ts';

/** Fewer subjects are read as quickly as the version. */
const LEAST = 8;
/** Messages that are kept: the memberships of 10,000 members with two channels each. */
const MOST = 20_000;

type Lasts = (subject: string) => Single;

export interface LastsSource {
  version(): Promise<string | Silent>;
  /** The outcomes are no older than the call. */
  read(subjects: readonly string[]): Promise<Lasts>;
}

export class KeptLasts {
  readonly #source: LastsSource;
  #kept = { version: '', found: new Map<string, Single>() };

  constructor(source: LastsSource) {
    this.#source = source;
  }

  async read(subjects: readonly string[]): Promise<Lasts> {
    if (subjects.length < LEAST) return this.#source.read(subjects);
    const kept = this.#kept;
    if (subjects.every((subject) => kept.found.has(subject))) {
      const version = await this.#source.version();
      if (typeof version !== 'string') return () => version;
      if (version === kept.version) return (subject) => kept.found.get(subject) as Single;
      this.#kept = { version, found: new Map() };
    }
    if (this.#kept.found.size >= MOST) this.#kept = { ...this.#kept, found: new Map() };
    const { found } = this.#kept;
    const lasts = await this.#source.read(subjects);
    for (const subject of subjects) {
      const last = lasts(subject);
      // Without a copy, a message would keep the whole buffer that it was received in.
      if (last.kind === 'found')
        found.set(subject, { ...last, message: { ...last.message, data: new Uint8Array(last.message.data) } });
    }
    return lasts;
  }
}
