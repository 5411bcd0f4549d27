/** The types of the errors' facts. A fact is a string unless it is named here. */

type Numbers =
  | 'attach'
  | 'bytes'
  | 'count'
  | 'handedOff'
  | 'history'
  | 'hops'
  | 'least'
  | 'limit'
  | 'most'
  | 'ms'
  | 'pending'
  | 'pid'
  | 'port'
  | 'reap'
  | 'replicas'
  | 'seconds'
  | 'seed'
  | 'seq';

/** Errors whose facts differ from that, or that have facts beyond their placeholders. */
interface Others {
  'ask.unanswered': { outcome: 'parked' | 'no-reply' | 'gone'; exitCode: number | undefined };
  'cluster.elsewhere': { url: string | undefined };
  'hosted.wrangler-failed': { code: number };
  'number.size': { least: string };
  'park.not-found': { seq: number | string };
  'purge.ambiguous': { post: number };
  'rail.uncopied': { posts: number | string };
  'timer.timeout': { state: string | undefined };
  'tls.unusable': { path: string | undefined };
}

type OthersOf<Code> = Code extends keyof Others ? Others[Code] : unknown;

export type FactsOf<Code, Names extends string> = Readonly<
  { [Name in Exclude<Names, keyof OthersOf<Code>>]: Name extends Numbers ? number : string } & OthersOf<Code>
>;
