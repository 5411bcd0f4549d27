/**
 * A cluster of three nodes on this machine, with strict durability and the default time limits. `throughputRatio` compares
 * the copies that surface with those on a single server. Then each node in turn is frozen and thawed while an agent posts
 * ten times a second; a pause is the longest time in which nothing surfaced.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { type Agent, connectAgent, textOf } from '../src/client/client.ts';
import { startNodes } from '../test/support/nodes.ts';
import { Workstation } from '../test/support/workstation.ts';
import type { Bench } from './bench.ts';
import { rounded } from './figures.ts';

const MEMBERS = 5;
const POSTERS = 32;
/** Posts that may be on their way, so that the measurement ends without a backlog. */
const AHEAD = 500;
const TEXT = 'x'.repeat(1_000);
const POST_EVERY_MS = 100;
/** A fault counts as over when it was watched for its least time, and posts have then surfaced without a gap for a while. */
const WATCH_MS = { silent: 12_000, returned: 8_000, steady: 3_000, gap: 1_000, most: 40_000 };

interface Team {
  readonly poster: Agent;
  readonly members: readonly Agent[];
}

async function withTeam<T>(station: Workstation, up: readonly string[], work: (team: Team) => Promise<T>): Promise<T> {
  const cotal = async (...words: string[]) => {
    const ran = await station.run([...words, '--json']);
    if (ran.code !== 0) throw new Error(ran.stdout + ran.stderr);
    return ran;
  };
  const { url } = (await cotal('up', '--detach', ...up)).json<{ broker: { url: string } }>().broker;
  const agents: Agent[] = [];
  try {
    for (let n = 0; n <= MEMBERS; n++) {
      await cotal('agent', 'add', `a${n}`, n === 0 ? '--post' : '--read', 'team');
      const creds = readFileSync(station.file(`space.KEY/agents/local.a${n}.creds`));
      agents.push(await connectAgent({ url, creds, journal: { tell: () => {} } }));
    }
    const [poster, ...members] = agents as [Agent, ...Agent[]];
    for (const member of members) await member.join('team');
    return await work({ poster, members });
  } finally {
    await Promise.all(agents.map((agent) => agent.close()));
  }
}

/** Reads until the member is closed. */
async function read(member: Agent, surfaced: (text: string) => void): Promise<void> {
  for await (const post of member.read({ follow: true })) {
    surfaced(textOf(post.message));
    post.confirm().catch(() => {});
  }
}

async function copiesPerSecond({ poster }: Team, seen: { copies: number }, ms: number): Promise<number> {
  const began = performance.now();
  let posted = 0;
  const post = async (): Promise<void> => {
    while (performance.now() - began < ms) {
      if (posted - seen.copies / MEMBERS > AHEAD) await pause(5);
      else await poster.post({ channel: 'team', text: `${posted++} ${TEXT}` });
    }
  };
  await Promise.all(Array.from({ length: POSTERS }, post));
  while (seen.copies < posted * MEMBERS && performance.now() - began < ms + WATCH_MS.most) await pause(10);
  return Math.round((seen.copies * 1_000) / (performance.now() - began));
}

function listen({ members }: Team) {
  const seen = { copies: 0, at: [] as number[], texts: new Set<string>() };
  for (const member of members) {
    read(member, (text) => {
      seen.copies++;
      if (member !== members[0] || text.endsWith(TEXT)) return;
      seen.at.push(performance.now());
      seen.texts.add(text);
    }).catch(() => {});
  }
  return seen;
}

async function longestPause(surfacedAt: readonly number[], leastMs: number): Promise<number> {
  const began = performance.now();
  const gapsSince = (from: number): number[] =>
    [...surfacedAt.filter((at) => at > from), performance.now()].map((at, n, all) => at - (all[n - 1] ?? from));
  await pause(leastMs);
  while (
    Math.max(...gapsSince(performance.now() - WATCH_MS.steady)) > WATCH_MS.gap &&
    performance.now() - began < WATCH_MS.most
  ) {
    await pause(250);
  }
  return rounded(Math.max(...gapsSince(began)) / 1_000, 1);
}

export const bench: Bench = {
  run: async ({ quick, say }) => {
    const measuredMs = quick ? 2_000 : 10_000;
    const stations = [0, 1].map(() => new Workstation({}, { scaled: false }));
    const [alone, clustered] = stations as [Workstation, Workstation];
    try {
      say('a single server');
      const single = await withTeam(alone, ['--port', '0'], (team) => copiesPerSecond(team, listen(team), measuredMs));
      await alone.run(['down']);
      say('three nodes');
      const nodes = await startNodes(clustered);
      return await withTeam(clustered, ['--server', nodes.map(({ url }) => url).join()], async (team) => {
        const seen = listen(team);
        const cluster = await copiesPerSecond(team, seen, measuredMs);
        const posts: Promise<string | undefined>[] = [];
        const posting = setInterval(() => {
          const text = String(posts.length);
          posts.push(
            team.poster.post({ channel: 'team', text }).then(
              () => text,
              () => undefined,
            ),
          );
        }, POST_EVERY_MS);
        const [silentPauseSeconds, returnPauseSeconds]: [number[], number[]] = [[], []];
        for (const node of quick ? nodes.slice(0, 1) : nodes) {
          say(`${node.name} falls silent`);
          node.signal('SIGSTOP');
          silentPauseSeconds.push(await longestPause(seen.at, WATCH_MS.silent));
          say(`${node.name} returns`);
          node.signal('SIGCONT');
          returnPauseSeconds.push(await longestPause(seen.at, WATCH_MS.returned));
        }
        clearInterval(posting);
        const stored = (await Promise.all(posts)).flatMap((text) => text ?? []);
        const missing = (): number => stored.filter((text) => !seen.texts.has(text)).length;
        // A copy that was on its way through the frozen node comes again after its ack wait.
        for (const end = performance.now() + 65_000; missing() > 0 && performance.now() < end;) await pause(250);
        return {
          throughputRatio: rounded(cluster / single),
          copiesPerSecond: { single, cluster },
          members: MEMBERS,
          silentPauseSeconds,
          returnPauseSeconds,
          posts: posts.length,
          refused: posts.length - stored.length,
          notSurfaced: missing(),
        };
      });
    } finally {
      await Promise.all(stations.map((station) => station.dispose()));
    }
  },
};
