import { z } from 'zod';
import { Plane3Error } from './errors/catalogue.ts';

/**
 * The grammar of names. Anything else is refused, never rewritten, before a subject is built from it.
 *
 *   - principal: owner.actor, each [A-Za-z0-9_]{1,64}. Written with a dot in subjects and keys, with a dash in consumer
 *     names
 *   - member: owner.actor.uid, one lifecycle of one principal
 *   - channel: segments of [A-Za-z0-9_-]+ separated by dots, at most 4096 characters
 *   - pattern: a channel in which "*" stands for one whole segment and a final ">" for one or more
 */

const TOKEN = /^[A-Za-z0-9_]{1,64}$/;
const SPACE = /^[A-Za-z0-9_-]{1,64}$/;
const UID = /^[a-z0-9]{26}$/;
const SEGMENT = /^[A-Za-z0-9_-]+$/;
const CHANNEL = /^[\w-]+(?:\.[\w-]+)*$/;
const MEMBER = /^(\w{1,64})\.(\w{1,64})\.([a-z0-9]{26})$/;
const CHANNEL_MAX = 4096;

const check = (code: Parameters<typeof refuse>[0], valid: (text: string) => boolean) => (text: string) =>
  valid(text) ? text : refuse(code, text);

function refuse(
  code: 'name.space' | 'name.token' | 'name.principal' | 'name.channel' | 'name.pattern',
  input: string,
): never {
  throw new Plane3Error(code, { input });
}

const isPrincipal = (text: string) => {
  const tokens = text.split('.');
  return tokens.length === 2 && tokens.every((token) => TOKEN.test(token));
};

export const isChannel = (text: string): boolean => text.length <= CHANNEL_MAX && CHANNEL.test(text);

const isPattern = (text: string): boolean =>
  text.length <= CHANNEL_MAX &&
  text
    .split('.')
    .every((segment, i, all) => SEGMENT.test(segment) || segment === '*' || (segment === '>' && i === all.length - 1));

export const parseSpace: (text: string) => string = check('name.space', (text) => SPACE.test(text));
export const parseToken: (text: string) => string = check('name.token', (text) => TOKEN.test(text));
export const parsePrincipal: (text: string) => string = check('name.principal', isPrincipal);
export const parsePattern: (text: string) => string = check('name.pattern', isPattern);

/** Accepts a concrete channel. A valid pattern gets an error of its own, because the remedy is different. */
export function parseChannel(text: string): string {
  if (isChannel(text)) return text;
  if (isPattern(text)) throw new Plane3Error('name.channel.wildcard', { input: text });
  return refuse('name.channel', text);
}

/** Accepts a channel or a pattern. Without a wildcard, the error is that of a channel. */
export const parseChannels = (text: string): string => (/[*>]/.test(text) ? parsePattern(text) : parseChannel(text));

/** A channel as people type it, also with the `#` of chat programs. */
export const typedChannel = (text: string): string => parseChannel(text.trim().replace(/^#/, ''));

/** The same for a channel or a pattern. */
export const typedPattern = (text: string): string => parseChannels(text.trim().replace(/^#/, ''));

/** The valid spelling that is nearest to a name that was refused with this error, to offer it. */
export function validSpelling(error: Plane3Error): string | undefined {
  const text = String(Object(error.facts).input).normalize('NFD').replace(/\p{M}/gu, '');
  const joined = (word: RegExp, by: string): string => text.match(word)?.join(by) ?? '';
  if (error.is('name.token')) return TOKEN.exec(joined(/\w+/g, '_'))?.[0];
  if (error.is('name.space')) return SPACE.exec(joined(/\w+/g, '-'))?.[0];
  return error.is('name.channel') ? [joined(/[\w-]+/g, '.')].find(isChannel) : undefined;
}

export const principalSchema = z.string().refine(isPrincipal, 'not a principal (owner.actor)');
export const tokenSchema = z.string().regex(TOKEN, 'not 1 to 64 of A-Z a-z 0-9 _');
export const uidSchema = z.string().regex(UID, 'not a lifecycle uid');
export const channelSchema = z.string().refine(isChannel, 'not a channel');
export const patternSchema = z.string().refine(isPattern, 'not a channel pattern');
export const sequenceSchema = z.int().min(0);

/**
 * Identifies one agent: `owner.actor.uid`, where `actor` is the agent's name. An agent that is retired and added again
 * gets a new `uid`. The daemon uses this identity as the key of the agent's rows, and in its private subjects.
 */
export interface Member {
  readonly owner: string;
  readonly actor: string;
  readonly uid: string;
}

export const memberKey = (member: Member): string => `${member.owner}.${member.actor}.${member.uid}`;
export const isSameMember = (a: Member, b: Member): boolean =>
  a.uid === b.uid && a.actor === b.actor && a.owner === b.owner;
/** Takes a bare name as that of an agent of the default owner: `bob` is `local.bob`. Anything else stays as it is. */
export const withOwner = <T>(name: T): T | string => (tokenSchema.safeParse(name).success ? `local.${name}` : name);

export const principalOf = (member: Member): string => `${member.owner}.${member.actor}`;

/** Reads `owner.actor.uid`; undefined if it is not a member. */
export function readMember(key: string): Member | undefined {
  const [whole, owner = '', actor = '', uid = ''] = MEMBER.exec(key) ?? [];
  return whole === undefined ? undefined : { owner, actor, uid };
}

/** Reads a key that is known to be valid. An invalid one is a bug, and throws. */
export function memberOf(key: string): Member {
  const member = readMember(key);
  if (member === undefined) throw new Error(`"${key}" is not a member`);
  return member;
}

/** Whether the pattern covers the channel. `a.>` does not cover `a`. */
export function covers(pattern: string, channel: string): boolean {
  if (pattern === '>' || pattern === channel) return true;
  const want = pattern.split('.');
  const have = channel.split('.');
  for (let i = 0; i < want.length; i++) {
    if (want[i] === '>') return have.length > i;
    if (i >= have.length || (want[i] !== '*' && want[i] !== have[i])) return false;
  }
  return want.length === have.length;
}

/** The pattern of the channels that both cover; undefined if there are none. */
export function overlapOf(one: string, other: string): string | undefined {
  const [a, b] = [one.split('.'), other.split('.')];
  const common: string[] = [];
  for (let i = 0; i < a.length && i < b.length; i++) {
    if (a[i] === '>' || b[i] === '>') return [...common, ...(a[i] === '>' ? b : a).slice(i)].join('.');
    if (a[i] !== b[i] && a[i] !== '*' && b[i] !== '*') return undefined;
    common.push(String(a[i] === '*' ? b[i] : a[i]));
  }
  return a.length === b.length ? common.join('.') : undefined;
}

/** The patterns without those that another one covers. */
export function widest(patterns: readonly string[]): string[] {
  const all = [...new Set(patterns)];
  const wild = all.filter((pattern) => !isChannel(pattern));
  return all.filter((pattern) => !wild.some((other) => other !== pattern && overlapOf(other, pattern) === pattern));
}

export const coveredByAny = (patterns: readonly string[], channel: string): boolean =>
  patterns.some((pattern) => covers(pattern, channel));

/** A space in file names: lower-case hex of its UTF-8 bytes. */
export const spaceKey = (space: string): string => new TextEncoder().encode(space).toHex();

/** Mentions are compared in this form: trimmed and lower-case. */
export const mentionName = (text: string): string => text.trim().toLowerCase();
