/** Tells the recipient of child jobs which of them still await its answer. The answers never include a post's content. */
import { nameOf } from '../../../domain/client/agent-names.ts';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { type Member, memberKey, memberOf, principalOf } from '../../../domain/names.ts';
import { type ChildId, childId, readChildId } from '../../../domain/wire/link.ts';
import { HISTORY_MAX } from '../../../domain/wire/ops/limits.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { type Child, hasOutcome } from '../../children/child-index.ts';
import { directAddress } from '../direct.ts';
import { lifecycleOf, type RequestPorts } from '../operation.ts';
import { childStates } from './child-states.ts';
import { standingsOf } from './orphans.ts';
import { postedStates } from './post-states.ts';

type State = DataOf<'checkQuestion'>['state'];

/** An asker that was retired, or takes no direct posts any more, cannot be answered. */
function noneIfGone(error: unknown): undefined {
  if (!(error instanceof Plane3Error && (error.is('rail.no-lifecycle') || error.is('direct.off')))) throw error;
}

async function statesOf(ports: RequestPorts, asker: Member, children: readonly Child[]): Promise<State[]> {
  const inherited = new Set(children.map(({ parent }) => parent).filter(({ isInherited }) => isInherited));
  if ((await ports.outcomes.list(inherited)) === 'unknown') return children.map(() => 'unknown');
  const states = await childStates(ports, asker, children).catch(noneIfGone);
  const confirmed = children.filter((child) => states?.get(child) === 'absent' && child.state.kind === 'open');
  const parents = confirmed.map(({ parent }) => ({ ...parent.key, member: asker }));
  const standings = new Map((await standingsOf(ports, parents)).map((standing, at) => [confirmed[at], standing]));
  return children.map((child) => {
    if (hasOutcome(child)) return child.state.kind === 'answered' ? 'answered' : 'closed';
    const state = standings.get(child) ?? states?.get(child);
    if (state === 'wanted') return 'confirmed';
    return state === 'pending' || state === 'unknown' ? state : 'closed';
  });
}

export async function confirmedQuestions(
  ports: RequestPorts,
  member: Member,
  { after = 0 }: ArgsOf<'confirmedQuestions'>,
): Promise<DataOf<'confirmedQuestions'>> {
  const { children } = ports;
  const principal = principalOf(member);
  const unanswered = children.parents
    .flatMap((parents) => parents.flatMap((parent) => children.childrenOf(parent)))
    .filter(([, child]) => child.to === principal && (child.seq ?? 0) > after && !hasOutcome(child))
    .map(([stem, child]) => ({ stem, child, seq: child.seq ?? 0 }))
    .sort((a, b) => a.seq - b.seq);
  const page = unanswered.slice(0, HISTORY_MAX);
  const questions: DataOf<'confirmedQuestions'>['questions'] = [];
  for (const [asker, asked] of Map.groupBy(page, ({ child }) => memberKey(child.parent.member))) {
    const states = await statesOf(
      ports,
      memberOf(asker),
      asked.map(({ child }) => child),
    );
    if (states.includes('unknown')) return { questions: [], after, more: true };
    const confirmed = asked.filter((_, at) => states[at] === 'confirmed');
    questions.push(...confirmed.map(({ stem, child, seq }) => ({ id: childId({ stem, number: child.number }), seq })));
  }
  return { questions, after: page.at(-1)?.seq ?? after, more: page.length < unanswered.length };
}

/** Whether a reader may have the child. Its reports do not suffice, because a handler that blocks its process sends none. */
async function mayBeHeld(ports: RequestPorts, recipient: string, { parent, seq = 0 }: Child): Promise<boolean> {
  const asker = await lifecycleOf(ports, principalOf(parent.member));
  const { states } = await postedStates(ports, asker, { to: nameOf(recipient), seqs: [seq] });
  return states.some(
    (post) => post.state === 'unknown' || post.runningMs !== undefined || (post.delivered && !post.returned),
  );
}

export async function checkQuestion(
  ports: RequestPorts,
  principal: string,
  { from, id }: ArgsOf<'checkQuestion'>,
): Promise<DataOf<'checkQuestion'>> {
  const { agent } = await directAddress(ports, principal, { name: from });
  const child = agent && ports.children.latest(memberOf(`${agent.principal}.${agent.lifecycleUid}`), id);
  // A child that is to be asked anew has no recipient until its parent has run again.
  if (child === undefined || (child.to ?? principal) !== principal) return { state: 'closed' };
  const { stem, number } = readChildId(id) as ChildId;
  if (child.number > number) return { state: 'replaced', by: childId({ stem, number: child.number }) };
  if (child.number < number) return { state: 'closed' };
  const [state = 'unknown'] = await statesOf(ports, child.parent.member, [child]);
  const isRunning = (state === 'pending' || state === 'answered') && (await mayBeHeld(ports, principal, child));
  return { state, ...(isRunning && { isRunning }) };
}
