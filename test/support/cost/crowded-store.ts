/** The store in which the cost of operations is counted: a few posts that they ask for, among many that they do not. */
import { buckets, keySubject, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { until } from '../until.ts';
import { all, startStage, times } from './stage.ts';

/** Posts of each kind that the calls may use up. */
const FEW = 12;

/**
 * `ann` makes the calls. She has sent a few jobs to `bob`, and a long backlog of them to `dan`.
 * @param scale Multiplies the history, backlogs, channels, agents and reported runs that no call asks for.
 */
export async function crowdedStore(scale: number) {
  const stage = await startStage();
  const { post, store, mesh } = stage;
  const [ann, bob, dan] = await Promise.all(['ann', 'bob', 'dan'].map(stage.agent));
  // Like her client. The daemon would otherwise rewrite her rows whenever the two take turns.
  ann.announces = true;
  await Promise.all([ann.join('team.noise'), bob.join('team.noise'), ann.join('team.work')]);
  await all(FEW, (n) => ann.join(`team.left${n}`));

  await all(3 * FEW, () => post(bob.principal, 'team.work'));
  const taken = await ann.take(3 * FEW, 60_000);
  const copies = taken.map(({ seq, message }) => ({ seq, copySeq: message.seq }));
  for (const copy of copies.splice(0, FEW)) await ann.asked('parkPost', { ...copy, reason: 'test' });
  const parked = (await ann.asked('listParked', {})).items.map(({ key }) => key);
  const jobs = await all(FEW, (n) => post(ann.principal, 'to.bob', { id: `job${n}` }));
  await all(FEW, (n) => post(bob.principal, 'to.ann', { id: `reply${n}`, replyTo: `question${n}` }));
  const spoken = await post(ann.principal, 'team.talk', { id: 'spoken' });

  const backlog = await all(300 * scale, (n) => post(ann.principal, 'to.dan', { id: `job${n}` }));
  await all(300 * scale, () => post('local.crowd', 'team.noise'));
  await all(100 * scale, (n) => post(ann.principal, `team.own${n}`));
  await all(300 * scale, (n) => post(`local.other${n}`, 'team.talk'));
  await all(100 * scale, async (n) => {
    const [member, channel] = [{ owner: 'local', actor: `other${n}`, uid: ann.member.uid }, `team.other${n}`];
    const owner = `local.other${n}`;
    const grant = { name: member.actor, allowSubscribe: [channel], issuedAllowSubscribe: [channel], revision: 1 };
    const row = { channel, owner, lifecycleUid: member.uid, state: 'active', joinCursor: 0, generation: 1 };
    const write = (bucket, key, value) =>
      store.publish(keySubject(buckets(mesh.space)[bucket], key), JSON.stringify({ ...value, updatedAt: 1 }));
    await write('acl', `${owner}.${member.uid}`, grant);
    await write('members', memberRowKey(channel, member), { ...row, writerIdentity: 'test' });
  });
  await stage.guardHistory(300 * scale);
  await stage.fannedOut();
  // A new daemon has no work left from adding the agents.
  await stage.restart();
  for (const agent of [ann, bob, dan]) {
    await until(async () => (await agent.asked('pendingCount', {})).handedOff === 256, 'the window is not full');
  }
  const client = await stage.client(ann);
  const runs = times(100 * scale, (n) => [1_000_000 + n, 0]);
  const report = () => all(8, (n) => dan.asked('reportReader', { reader: `reader${n}`, runs }));
  return { ...stage, ann, client, uid: ann.member.uid, copies, parked, jobs, backlog, spoken, report };
}
