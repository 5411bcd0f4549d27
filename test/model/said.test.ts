/**
 * Whoever is said to get a post gets it. One walk makes every change in every state of a membership, with the posts of the
 * earlier states still pending. After each change, what the commands and MCP say is compared with what bob has.
 */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { connectAgent, textOf } from '../../src/client/client.ts';
import { applicationsOf } from '../support/mcp.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { RunningMesh } from '../support/running-mesh.ts';
import { until } from '../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const { application } = applicationsOf(mesh);

const START = { isMember: false, mayRead: true, isLive: false };
type State = typeof START;

const changes = {
  join: (state: State) => ({ ...state, isMember: state.isMember || (state.mayRead && !state.isLive) }),
  leave: (state: State) => ({ ...state, isMember: false }),
  grant: (state: State) => ({ ...state, mayRead: !state.mayRead }),
  class: (state: State) => ({ ...state, isLive: !state.isLive }),
  retire: (state: State) => ({ ...state, isMember: false }),
};
type Change = keyof typeof changes;

/** Always goes the shortest way to a change that was not yet made in its state. */
function walk(): Change[] {
  const [steps, made] = [[] as Change[], new Set<string>()];
  for (let ways = [{ state: START, way: [] as Change[] }], seen = new Set<string>(); ways.length > 0;) {
    const { state, way } = ways.shift();
    const key = JSON.stringify(state);
    const all = Object.keys(changes) as Change[];
    const next = all.find((change) => !made.has(key + change));
    if (next !== undefined) {
      made.add(key + next);
      steps.push(...way, next);
      [ways, seen] = [[{ state: changes[next](state), way: [] }], new Set()];
    } else if (!seen.has(key)) {
      seen.add(key);
      ways.push(...all.map((change) => ({ state: changes[change](state), way: [...way, change] })));
    }
  }
  expect(made.size).toBe(8 * 5);
  return steps;
}

async function cotal(words: string, code = 0) {
  const ran = await mesh.ws.run([...words.split(' '), '--json']);
  expect(ran.code, `${words}: ${ran.stdout}${ran.stderr}`).toBe(code);
  return ran.json();
}

/** Makes the change, and returns how many posts it says that bob has lost. */
async function make(change: Change, { mayRead, isLive }: State): Promise<unknown> {
  if (change === 'leave') return (await cotal('leave team.a --as bob')).dropped;
  if (change === 'grant')
    return (await cotal(`agent grant bob ${mayRead ? '--read other' : '--add-read team.a'}`)).takenBack;
  if (change === 'retire') {
    const { takenBack } = await cotal('agent retire bob');
    await cotal(`agent add bob --read ${mayRead ? 'team.a' : 'other'}`);
    return takenBack;
  }
  if (change === 'join') await cotal('join team.a --as bob', mayRead ? 0 : 1);
  else await cotal(`channel set team.a --class ${isLive ? 'durable' : 'live'}`);
  return 0;
}

it('after any join, leave, grant, retirement or change of class, an agent has exactly the posts that it was said to get', async () => {
  await mesh.member('alice', 'team.a');
  const { credsPath } = await mesh.add('bob', ['team.a']);
  const { call } = await application('alice');
  let [state, owed] = [START, [] as string[]];
  const done: Change[] = [];
  for (const change of walk()) {
    done.push(change);
    const where = `after ${done.join(' ')}`;
    const lost = await make(change, state);
    const takesAll = change === 'retire' || (change === 'grant' && state.mayRead);
    if (takesAll || (change === 'leave' && state.isMember)) expect(lost, where).toBe(owed.length);
    // A leave that follows an earlier membership also drops the mentions since.
    else expect([0, ...(change === 'leave' ? [owed.length] : [])], where).toContain(lost);
    if (lost !== 0) owed = [];
    state = changes[change](state);

    const { isMember, mayRead, isLive } = state;
    const bobIf = (holds: boolean) => (holds ? ['local.bob'] : []);
    expect(await cotal('members team.a'), where).toMatchObject({
      class: isLive ? 'live' : 'durable',
      durable: ['local.alice', ...bobIf(isMember && mayRead)],
      barred: bobIf(isMember && !mayRead),
      mayRead: bobIf(!isMember && mayRead),
    });
    expect((await call('channels')).members[0].others, where).toEqual(bobIf(isMember && mayRead));

    const [mention, plain] = [`@bob ${done.length}`, `${done.length}`];
    const typed = (await mesh.ws.run(['post', 'team.a', mention, '--as', 'alice', '--json'])).json();
    const isReached = !String(typed.warnings).includes('@bob gets no copy');
    expect(isReached, where).toBe(mayRead && (isMember || isLive));
    if (isReached) owed.push(mention);
    const { delivery, warnings } = await call('post', { channel: 'team.a', text: plain });
    if (delivery === 'durable' && warnings === undefined) owed.push(plain);

    const bob = await connectAgent({ url: mesh.url, creds: readFileSync(credsPath), timeoutMs: 30_000 });
    const pending = async () => (await bob.peek()).items.map(({ msg }) => textOf(msg));
    await until(
      async () => String(await pending()) === String(owed) && (await cotal('pending bob')).pending === owed.length,
      async () => ({ where, owed, pending: await pending() }),
    ).finally(() => bob.close());
  }
}, 600_000);
