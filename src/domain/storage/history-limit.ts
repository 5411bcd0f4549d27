/**
 * `--history` as the configuration of CHAT. Where a manager trims the history, CHAT is *guarded*: the broker allows a
 * slack beyond `--history`, and then refuses posts instead of evicting older ones (docs/decisions/history.md).
 */
import { z } from 'zod';
import { readJson, shaped } from '../wire/message.ts';

const HISTORY_METADATA = 'plane3-history';
const noteSchema = z.object({
  history: z.int().min(1),
  /** The broker's limit that this note belongs to. An earlier release changes the limit without the note. */
  limit: z.int().min(1),
  /** The broker has evicted no post above this sequence. */
  since: z.int().min(0),
  /** Live posts up to this sequence may have been trimmed before the writer saw them. */
  trimmedTo: z.int().min(0),
});
type Note = z.infer<typeof noteSchema>;

export interface HistoryConfig {
  readonly max_msgs_per_subject: number;
  readonly discard_new_per_subject?: boolean;
  readonly metadata?: Record<string, string>;
}

function noteIn({ metadata, max_msgs_per_subject }: HistoryConfig): Note | undefined {
  const text = metadata?.[HISTORY_METADATA];
  if (text === undefined) return undefined;
  const note = shaped(noteSchema, readJson(new TextEncoder().encode(text)));
  return note?.limit === max_msgs_per_subject ? note : undefined;
}

function withNote<Config extends HistoryConfig>(config: Config, note: Note): Config {
  const metadata = { ...config.metadata, [HISTORY_METADATA]: JSON.stringify(note) };
  return { ...config, max_msgs_per_subject: note.limit, metadata };
}

function withoutNote<Config extends HistoryConfig>(config: Config, history: number): Config {
  const { [HISTORY_METADATA]: _note, ...metadata } = config.metadata ?? {};
  return { ...config, max_msgs_per_subject: history, discard_new_per_subject: false, metadata };
}

/** `--history`. For another stream than CHAT, the broker's limit for each subject. */
export const historyIn = (config: HistoryConfig): number => noteIn(config)?.history ?? config.max_msgs_per_subject;

export const isGuarded = (config: HistoryConfig): boolean =>
  config.discard_new_per_subject === true && noteIn(config) !== undefined;

/** With another `--history`. A limit that has a slack is not lowered here, because that could remove posts that wait. */
export function withHistory<Config extends HistoryConfig>(config: Config, history: number): Config {
  const note = noteIn(config);
  if (note === undefined) return withoutNote(config, history);
  return withNote(config, { ...note, history, limit: Math.max(note.limit, 2 * history) });
}

/** `floor`: every post up to this sequence is fanned out. `posts`: how many are not. */
export type Backlog = { readonly floor: number; readonly posts: number };

export interface Guarding {
  /** Whether somebody trims the history. Undefined if that is not known: CHAT then stays as it is. */
  readonly isTrimmed: boolean | undefined;
  readonly slack: number;
  readonly lastSeq: number;
  readonly writer: Backlog;
  /** If posts above the writer's floor are about to be trimmed, a sequence that none of them exceeds; otherwise 0. */
  readonly trimmedTo: number;
}

/**
 * Sets or lifts the guard. The broker's limit falls, and the guard is lifted, only while no post waits for the writer. The
 * slack outlasts the guard by one call, so that nothing is evicted before a manager that does run has set it again.
 */
export function withGuard<Config extends HistoryConfig>(config: Config, wish: Guarding): Config {
  const { isTrimmed, slack, lastSeq, writer } = wish;
  const [note, history] = [noteIn(config), historyIn(config)];
  if (isTrimmed === undefined || history < 1 || (!isTrimmed && note && writer.posts > 0)) return config;
  if (!isTrimmed)
    return isGuarded(config) ? { ...config, discard_new_per_subject: false } : withoutNote(config, history);
  // A sender gets at least `--history` ahead, even if nobody trims what was fanned out before.
  const limit = Math.max(history + Math.max(history, slack), writer.posts === 0 ? 0 : config.max_msgs_per_subject);
  const isWhole = lastSeq - writer.floor <= writer.posts;
  const before = isGuarded(config) ? note : undefined;
  const since = before?.since ?? (isWhole ? writer.floor : lastSeq);
  const trimmedTo = Math.max(before?.trimmedTo ?? 0, wish.trimmedTo);
  return withNote({ ...config, discard_new_per_subject: true }, { history, limit, since, trimmedTo });
}

/** A post in this range that the writer never saw was a live one that nobody was owed. */
export function trimmedIn(config: HistoryConfig): { after: number; upTo: number } {
  const note = isGuarded(config) ? noteIn(config) : undefined;
  return { after: note?.since ?? 0, upTo: note?.trimmedTo ?? 0 };
}

/** The key of CHAT's metadata that names the newest post that `--retain` has removed. Reads use it to warn of missing posts. */
export const AGED_METADATA = 'plane3-aged';
const lastAgedSchema = z.object({ seq: z.int().min(1), storedAt: z.number() });
export type LastAged = z.infer<typeof lastAgedSchema>;

/**
 * Reads `AGED_METADATA`. The manager writes it before the purge, and the purge may fail. So the sequence is capped below CHAT's
 * first post, or posts that still exist would count as removed.
 */
export function lastAgedIn({ metadata }: HistoryConfig, firstSeq: number): LastAged | undefined {
  const last = shaped(lastAgedSchema, readJson(new TextEncoder().encode(metadata?.[AGED_METADATA] ?? '')));
  return last && { ...last, seq: Math.min(last.seq, firstSeq - 1) };
}
