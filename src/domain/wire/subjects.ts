import { isChannel, type Member, memberKey, readMember } from '../names.ts';

/**
 * Subjects, streams, buckets and consumers of one space (`cotal.<space>.…`). Functions that build a name expect valid
 * input. Functions that read one return undefined if it has another form: a JetStream reply can be steered onto any
 * subject that a stream listens to.
 */

export const chatSubject = (space: string, principal: string, channel: string): string =>
  `cotal.${space}.chat.${principal}.${channel}`;
export const chatOfChannel = (space: string, pattern: string): string => `cotal.${space}.chat.*.*.${pattern}`;
export const entrySubject = (space: string, member: Member, channel: string): string =>
  `cotal.${space}.dinbox.${memberKey(member)}.${channel}`;
export const entriesOf = (space: string, member: Member): string => `cotal.${space}.dinbox.${memberKey(member)}.>`;
/** The subjects of all members. */
export const everybodys = (space: string, family: 'dinbox' | 'dlv'): string => `cotal.${space}.${family}.>`;
export const copySubject = (space: string, member: Member, channel: string): string =>
  `cotal.${space}.dlv.${memberKey(member)}.${channel}`;
export const copiesOf = (space: string, member: Member): string => `cotal.${space}.dlv.${memberKey(member)}.>`;

/** The subjects of all entries, without bodies and spans. */
export const allEntries = (space: string, channel = '>'): string => `cotal.${space}.dinbox.*.*.*.${channel}`;
/** Subject of all bodies, or of all spans (`body.ts`). */
export const partSubject = (space: string, part: 'body' | 'span'): string => `cotal.${space}.dinbox.=${part}`;
/** Subject of the witnesses that a provider link keeps for one hosted agent (`provider/link/witnesses.ts`). */
export const witnessSubject = (space: string, key: string): string => `cotal.${space}.dinbox.=witness/${key}`;
export const isWitnessSubject = (subject: string): boolean => subject.includes('.dinbox.=witness/');
/** Whether it is one of our subjects in INBOX or DLV that hold nothing pending. */
export const isKeptApart = (subject: string): boolean =>
  /^cotal\.[^.]+\.(?:dlv\.=barrier$|dinbox\.=(?:body$|span$|witness\/|(?:parked|child|outcome)\.))/.test(subject);

/** Subject of messages that only take up a sequence of DLV and are removed again (`services/nats/streams/write-barrier.ts`). */
export const barrierSubject = (space: string): string => `cotal.${space}.dlv.=barrier`;

export const RAILS = ['delivery', 'delivery-admin'] as const;
export type RailName = (typeof RAILS)[number];
export const railSubject = (space: string, rail: RailName, principal: string): string =>
  `cotal.${space}.ctl.${rail}.${principal}`;
/** The daemon that holds the lease subscribes to these subjects. */
export const railSubjects = (space: string, rail: RailName): string => `cotal.${space}.ctl.${rail}.*.*`;
/** The manager's rail; `*.*` stands for every requester. Added by plane3. */
export const managerSubject = (space: string, principal: string): string => `cotal.${space}.ctl.manager.${principal}`;
/** Replies are only sent to subjects below the request's own. */
export const replyPrefix = (requestSubject: string): string => `${requestSubject}.reply.`;
/** The broker puts such a subject in place of the reply subject of another account. No client can name one. */
export const IMPORTED_REPLY = '_R_.';
export const isReplyOf = (requestSubject: string, reply: string | undefined): reply is string =>
  [replyPrefix(requestSubject), IMPORTED_REPLY].some((prefix) => reply?.startsWith(prefix) && reply !== prefix);
/** Whether a reply subject is that of a consumer's delivery. */
export const isAckSubject = (reply: string | undefined): boolean => reply?.startsWith('$JS.ACK.') === true;
export const livenessSubject = (space: string, principal: string): string =>
  `cotal.${space}.live.delivery.${principal}`;

/** Asks the broker for the connections of an account. */
export const connectionsSubject = (account: string): string => `$SYS.REQ.ACCOUNT.${account}.CONNZ`;

/** Principal in the subject of a rail or liveness request. */
export function readRequester(subject: string): string | undefined {
  const tokens = subject.split('.');
  return tokens.length === 6 ? `${tokens[4]}.${tokens[5]}` : undefined;
}

/**
 * Whether a stored subject, used as a filter, matches itself and nothing else. A sender can publish on wildcards, control
 * characters, and bytes that are no UTF-8, which we read as U+FFFD. No valid name has any of them.
 */
export const isLiteralSubject = (subject: string): boolean => !/[*>\p{Cc}\uFFFD]/u.test(subject);

/** Sender and channel in the subject of a post. */
export function readChatSubject(space: string, subject: string): { principal: string; channel: string } | undefined {
  const rest = after(subject, `cotal.${space}.chat.`);
  if (rest === undefined) return undefined;
  const [owner, actor, ...segments] = rest.split('.');
  const channel = segments.join('.');
  if (owner === undefined || actor === undefined || !isChannel(channel)) return undefined;
  return { principal: `${owner}.${actor}`, channel };
}

/** Member and channel in the subject of an entry or copy. */
export function readMemberSubject(
  space: string,
  family: 'dinbox' | 'dlv',
  subject: string,
): { member: Member; channel: string } | undefined {
  const rest = after(subject, `cotal.${space}.${family}.`);
  if (rest === undefined) return undefined;
  const [, key = '', channel = ''] = /^(\w+\.\w+\.\w+)\.(.+)$/.exec(rest) ?? [];
  const member = readMember(key);
  return member !== undefined && isChannel(channel) ? { member, channel } : undefined;
}

const after = (subject: string, head: string): string | undefined =>
  subject.startsWith(head) ? subject.slice(head.length) : undefined;

export const streams = (space: string) => ({
  chat: `CHAT_${space}`,
  inbox: `INBOX_${space}`,
  dlv: `DLV_${space}`,
  timerRequests: `EPT_REQ_${space}`,
  timers: `EPT_${space}`,
});

export const buckets = (space: string) => ({
  presence: `cotal_presence_${space}`,
  channels: `cotal_channels_${space}`,
  members: `cotal_members_${space}`,
  acl: `cotal_acl_${space}`,
  lanes: `cotal_lanes_${space}`,
  delivery: `cotal_delivery_${space}`,
  manager: `cotal_manager_${space}`,
  auth: `cotal_auth_${space}`,
});

export const bucketStream = (bucket: string): string => `KV_${bucket}`;

/**
 * Whether a stream is the bucket of presence. Nothing may wait for that one: it is kept in memory, so restarted nodes elect
 * no leader for it until all of them are back.
 */
export const isPresence = (stream: string): boolean => stream.startsWith('KV_cotal_presence_');
export const isChat = (stream: string): boolean => stream.startsWith('CHAT_');
export const isAuthBucket = (bucket: string): boolean => bucket.startsWith('cotal_auth_');
export const keySubject = (bucket: string, key: string): string => `$KV.${bucket}.${key}`;

export const FANOUT_CONSUMER = 'fanout';
export const timerConsumer = (space: string): string => `timerw_${space}`;
/** Name of the member's own consumer on DLV. */
export const deliveryConsumer = (member: Member): string => `dlv_${member.owner}-${member.actor}-${member.uid}`;

/** The member that a consumer belongs to; undefined if it is another kind of consumer. */
export function readDeliveryConsumer(name: string): Member | undefined {
  const match = /^dlv_([A-Za-z0-9_]+)-([A-Za-z0-9_]+)-([a-z0-9]{26})$/.exec(name);
  return match === null ? undefined : readMember(`${match[1]}.${match[2]}.${match[3]}`);
}

/** Key of a member row: `<channel>/<owner>.<actor>.<uid>`. */
export const memberRowKey = (channel: string, member: Member): string => `${channel}/${memberKey(member)}`;

export function readMemberRowKey(key: string): { channel: string; member: Member } | undefined {
  const slash = key.indexOf('/');
  const member = readMember(key.slice(slash + 1));
  const channel = key.slice(0, slash);
  return slash > 0 && member !== undefined && isChannel(channel) ? { channel, member } : undefined;
}

export const LEASE_KEY = 'lease.0';
