/** A finished child job is not paid for again: not beside other requests, nor after a timeout, a resume or a retry. */
import { rmSync } from 'node:fs';
import { AIMessage } from '@langchain/core/messages';
import { FakeListChatModel } from '@langchain/core/utils/testing';
import { END, MemorySaver, MessagesAnnotation, START, StateGraph } from '@langchain/langgraph';
import { expect, it } from 'vitest';
import { NotNowError, ParkNowError, textOf } from '../../../src/client/client.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { echo, hasParked, hasPending, passTo, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();
/** Without a manager the broker evicts at once, so no agent here sends more posts at a time. */
const HISTORY = 12;
const mesh = new RunningMesh(['--history', `${HISTORY}`]);
const { ws } = mesh;
const { team, tree, startWorker } = teamsOn(mesh);
const parked = { facts: { outcome: 'parked' } };
const paid = (payer) => payer.runs.filter((text) => !text.startsWith('other'));
const isOther = ({ message }) => textOf(message).startsWith('other');
const succeed = async (...words) => expect(await ws.run(words)).toMatchObject({ code: 0 });
const up = () => succeed('up', '--detach', '--port', new URL(mesh.url).port);

/** Other requests pass until the history between planner and payer has nothing else. */
async function traffic(user, planner, payer) {
  await Promise.all(Array.from({ length: HISTORY }, (_, n) => user.ask({ to: planner.name, text: `other ${n}` })));
  const isTrimmed = async (reader, sender) => {
    const { items } = await reader.history(`to.${reader.name}`, { limit: 200 });
    return items.every(({ msg }) => msg.from.id !== sender.principal || textOf(msg).includes('other'));
  };
  await until(async () => (await isTrimmed(planner, payer)) && isTrimmed(payer, planner), 'it is not trimmed', 60_000);
}

/** A request whose refund is paid, and that waits for an approval while its planner is down. */
async function halfDone(pay = echo) {
  const [user, planner, payer, approver] = await team('user', 'planner', 'payer', 'approver');
  payer.serve((job) => (isOther(job) ? echo(job) : pay(job)), { concurrency: 8 });
  const plan = async (job) => {
    const receipt = await passTo(payer)(job).catch(({ facts }) => facts.outcome);
    return isOther(job) ? receipt : `${receipt}, ${await passTo(approver)(job)}`;
  };
  const stop = planner.serve(plan, { concurrency: 8 });
  const id = `refund-of-${user.name}`;
  const answer = user.ask({ to: planner.name, id, text: 'refund' });
  await hasPending(approver, 1);
  await traffic(user, planner, payer);
  await stop();
  const finish = async ({ hasApprover = false } = {}) => {
    planner.serve(plan);
    if (!hasApprover) approver.serve(() => 'approved');
    return textOf(await answer);
  };
  return { id, planner, payer, approver, finish };
}

it('a refund is paid once, although it leaves the history and the planner is deployed, and the tree says so', async () => {
  const { id, payer, finish } = await halfDone();
  expect((await tree(id)).text).toMatch(/\n├─ 1 earlier job left out: no longer in the history\n└─ approver/);
  expect((await tree(id, '--json')).text).toContain('"leftOut":1');
  // The request and its approval are pending. What is kept for them does not count.
  const owed = async () =>
    (await ws.run(['doctor', '--json'])).json().facts.find(({ name }) => name === 'delivery.owed');
  await until(async () => (await owed()).value.entries === 2, owed, 120_000);
  expect(await finish()).toBe('re refund, approved');
  expect(paid(payer)).toEqual(['refund']);
});

it('usage counts a kept outcome, and a purge removes it after its preview has warned', async () => {
  const { planner, payer, finish } = await halfDone();
  const rows = (await ws.run(['usage', '--json'])).stdout.trim().split('\n');
  const { outcomes } = rows.map((line) => JSON.parse(line)).find(({ sender }) => sender === payer.principal);
  expect(outcomes).toBeGreaterThan(0);
  const { stdout } = await ws.run(['purge', '--sender', payer.name]);
  expect(stdout).toMatch(/ \(\d+, and \d+ outcomes?\)/);
  expect(stdout).toMatch(/\d+ kept outcomes? of child jobs: those children would run again/);
  expect(await ws.run(['purge', '--sender', payer.name, '--channel', `to.${planner.name}`, '--yes'])).toMatchObject({
    code: 0,
  });
  expect(await finish()).toBe('re refund, approved');
  expect(paid(payer)).toEqual(['refund', 'refund']);
});

it('a child that was cancelled and then asked anew keeps its reply while its parent is parked', async () => {
  const [user, planner, payer] = await team('user', 'planner', 'payer');
  const question = { to: planner.name, id: 'renumbered', text: 'refund' };
  const stop = planner.serve(passTo(payer));
  await user.post(question);
  await hasPending(payer, 1);
  await stop();
  await planner.cancel({ to: payer.name, id: (await payer.peek()).items[0].msg.id });
  payer.serve(echo, { concurrency: 8 });
  const plan = async (job) => {
    const receipt = await passTo(payer)(job);
    if (planner.runs.length === 2) throw new ParkNowError('later');
    return receipt;
  };
  planner.serve(plan, { concurrency: 8 });
  const { key } = await hasParked(planner);
  await traffic(user, planner, payer);
  await ws.run(['purge', '--sender', planner.name, '--yes']);
  await planner.retryParked(key);
  expect(textOf(await user.ask(question))).toBe('re refund');
  expect(paid(payer)).toEqual(['refund']);
});

it('the id that a timeout names means that child, with or without its text', async () => {
  const [user, planner, slow] = await team('user', 'planner', 'slow');
  const [to, text] = [slow.name, 'think'];
  planner.serve(async ({ ask }) => {
    const idAfter = (request) => ask(request, { waitMs: 200 }).catch(({ facts }) => facts.id);
    const id = await idAfter({ to, text });
    const again = [await idAfter({ to, text, id }), await idAfter({ to, id })];
    const stranger = await ask({ to, id: `child-${'0'.repeat(24)}` }).catch(({ code }) => code);
    slow.serve(echo);
    return [...again.map((each) => each === id), stranger, textOf(await ask({ to, id }))].join();
  });
  expect(textOf(await user.ask({ to: planner.name, text: 'plan' }))).toBe('true,true,post.malformed,re think');
  expect(slow.runs).toEqual(['think']);
});

it('a script waits again as its error advises, and may still name a step after its own job', async () => {
  const [user, top, planner, slow] = await team('user', 'top', 'planner', 'slow');
  const ask = `cotal ask --child --to ${slow.name} --as ${planner.name}`;
  const script = [
    `id=$(${ask} think --wait 200 2>&1 | sed -n 's/.*--id //p')`,
    `${ask} think --wait 200 --id "$id" || echo "exit $?" >&2`,
    `${ask} --id "$id"`,
    `${ask} more --id "$COTAL_ID"`,
  ];
  const worker = startWorker(planner.name, script.join('\n'));
  top.serve(passTo(planner));
  const answer = user.ask({ to: top.name, text: 'plan' });
  await ws.said(worker, 'exit 124\n', 120_000);
  slow.serve(echo);
  expect(textOf(await answer)).toBe('re think\nre more\n');
  expect(slow.runs).toEqual(['think', 'more']);
});

it('a wait goes on after a reader has confirmed the child without a word', async () => {
  const [user, planner, person] = await team('user', 'planner', 'person');
  const step = { to: person.name, text: 'well?', id: 'approval' };
  planner.serve(async ({ ask }) => {
    await ask(step, { waitMs: 0 }).catch(() => {});
    for await (const post of person.read({ follow: true })) {
      await post.confirm();
      return textOf(await ask(step, { onAsked: () => void person.reply(post.message, { text: 'late' }) }));
    }
  });
  expect(textOf(await user.ask({ to: planner.name, text: 'plan' }))).toBe('late');
});

/** A job whose question a person has read with `cotal inbox`, and whose worker has stopped since. */
async function readByPerson(id: string) {
  const [user, planner, ann] = await team('user', 'planner', 'ann');
  const question = { to: planner.name, id, text: 'may I?' };
  const stop = planner.serve(passTo(ann));
  await user.post(question);
  await hasPending(ann, 1);
  const read = await ws.run(['inbox', '--as', ann.name, '--confirm', '--json']);
  await hasPending(ann, 0);
  await stop();
  return { user, planner, ann, question, childId: /child-\w+/.exec(read.stdout)[0] };
}

it('the next run waits for a child that was merely confirmed, and the tree says so', async () => {
  const { user, planner, ann, question, childId } = await readByPerson('read');
  const onAsked = ({ id }) => void ann.post({ to: planner.name, replyTo: id, text: id === childId ? 'yes' : 'again?' });
  const { text } = await tree(question.id);
  planner.serve(async ({ ask }) => textOf(await ask({ to: ann.name, text: question.text }, { onAsked })));
  expect(textOf(await user.ask(question))).toBe('yes');
  expect(text).toMatch(/└─ ann\d+ \(.*\): confirmed, no reply yet\n/);
});

it('a confirmed child is asked anew after --retry --anew, which a plain retry advises', async () => {
  const { user, planner, ann, question } = await readByPerson('forgotten by ann');
  ann.serve(() => 'yes');
  const asking = ({ ask }) => ask({ to: ann.name, text: question.text }, planner.runs.length < 4 ? { waitMs: 0 } : {});
  planner.serve((job) => asking(job).then(textOf), { attempts: 1 });
  const retry = async (...flags) => {
    await hasParked(planner);
    await hasPending(planner, 0);
    return ws.run(['job', question.id, '--retry', ...flags]);
  };
  expect((await retry()).stderr).toMatch(new RegExp(`1 child for ${ann.name} .* --anew ${ann.name}\n`));
  expect((await retry('--anew', ann.name)).stdout).toContain(`asked anew: 1 child for ${ann.name}`);
  expect([textOf(await user.ask(question)), ann.runs]).toEqual(['yes', [question.text]]);
});

it('a child that was parked and dropped is asked anew, and does not pass for confirmed', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  expert.serve((job) => (expert.runs.length === 1 ? Promise.reject(new ParkNowError('no')) : echo(job)));
  planner.serve(passTo(expert));
  const question = { to: planner.name, id: 'dropped', text: 'plan' };
  await expect(user.ask(question)).rejects.toMatchObject(parked);
  await expert.dropParked((await hasParked(expert)).key);
  expect((await tree(question.id)).text).not.toContain('confirmed');
  expect(await ws.run(['job', question.id, '--retry'])).toMatchObject({ code: 0, stderr: '' });
  expect(textOf(await user.ask(question))).toBe('re plan');
});

it('a named step does not advance the count, and gets no old reply for other words', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  expert.serve(() => `${expert.runs.length}`);
  planner.serve(async ({ ask }) => {
    const reply = async (text, id) => textOf(await ask({ to: expert.name, text, id }));
    if (planner.runs.length > 1) return [await reply('a'), await reply('a', 'step'), await reply('b', 'step')].join();
    await reply('a', 'step');
    await reply('a');
    throw new NotNowError();
  });
  expect(textOf(await user.ask({ to: planner.name, text: 'plan' }))).toBe('2,1,3');
});

it('a graph of LangGraph.js resumes from its checkpoint beside other requests: each step gets its own approval, and pays once', async () => {
  const [user, planner, payer, approver] = await team('user', 'planner', 'payer', 'approver');
  const checkpointer = new MemorySaver();
  const model = new FakeListChatModel({ responses: ['Refund?'] });
  const support = async (job) => {
    if (isOther(job)) return passTo(payer)(job);
    const order = async ({ messages }, { metadata }) => {
      const id = `${metadata.langgraph_node} ${metadata.langgraph_step}`;
      await job.ask({ to: payer.name, id, text: `voucher for the ${metadata.langgraph_node} order` });
      const { text } = await model.invoke(messages);
      return { messages: [new AIMessage(textOf(await job.ask({ to: approver.name, id, text })))] };
    };
    const graph = new StateGraph(MessagesAnnotation)
      .addSequence({ first: order, second: order })
      .addEdge(START, 'first')
      .addEdge('second', END)
      .compile({ checkpointer });
    const config = { configurable: { thread_id: job.message.id }, signal: job.signal };
    const isResumed = (await graph.getState(config)).next.length > 0;
    const { messages } = await graph.invoke(isResumed ? null : { messages: [textOf(job.message)] }, config);
    return `${isResumed}: ${messages.map(({ text }) => text).join()}`;
  };
  payer.serve(echo, { concurrency: 8 });
  const stop = planner.serve(support, { concurrency: 8 });
  const answer = user.ask({ to: planner.name, text: 'two orders' });
  await approver.work(() => 'yes', { limit: 1 });
  await until(() => payer.runs.length === 2, 'the second step has not begun');
  await hasPending(approver, 1);
  await traffic(user, planner, payer);
  await stop();
  planner.serve(support);
  approver.serve(() => 'no');
  expect(textOf(await answer)).toBe('true: two orders,yes,no');
  expect(paid(payer)).toEqual(['voucher for the first order', 'voucher for the second order']);
  expect(approver.runs).toEqual(['Refund?']);
});

it.each(['handler', 'script'])('--retry asks anew only for the child whose silence has parked a %s', async (kind) => {
  const [user, planner, payer, writer] = await team('user', 'planner', 'payer', 'writer');
  payer.serve(() => '');
  writer.serve((job) => (writer.runs.length === 1 ? '' : echo(job)));
  const ask = `cotal ask --child --as ${planner.name} plan 2>/dev/null --to`;
  const handler = async (job) => {
    await passTo(payer)(job).catch(() => {});
    return passTo(writer)(job).catch((cause) => Promise.reject(new Error('the step has failed', { cause })));
  };
  if (kind === 'handler') planner.serve(handler, { attempts: 1 });
  else startWorker(planner.name, `${ask} ${payer.name} || true; ${ask} ${writer.name}`, '--attempts', '1');
  const question = { to: planner.name, id: `silent ${kind}`, text: 'plan' };
  await expect(user.ask(question)).rejects.toMatchObject(parked);
  if (kind === 'handler') await planner.retryParked((await hasParked(planner)).key);
  await hasParked(planner);
  await hasPending(planner, 0);
  expect(writer.runs).toEqual(['plan']);

  expect((await tree(question.id, '--retry')).text).toContain(
    `is pending again; ${writer.name} (id CHILD) had no output, and is asked anew\n`,
  );
  expect(textOf(await user.ask(question))).toBe('re plan');
  expect([payer.runs.length, writer.runs.length]).toEqual([1, 2]);
});

it('--retry --anew renews all silent children of that agent and of no other, also after a restart, and --retry names it', async () => {
  const [user, planner, payer, writer] = await team('user', 'planner', 'payer', 'writer');
  payer.serve(() => '');
  let isMended = false;
  writer.serve((job) => (isMended || textOf(job.message) === '0' ? echo(job) : ''));
  const plan = async (job) => {
    await passTo(payer)(job).catch(() => {});
    const asked = Array.from({ length: 11 }, (_, n) => job.ask({ to: writer.name, text: `${n}` }));
    await Promise.allSettled(asked);
    return `${(await Promise.all(asked)).length} parts`;
  };
  planner.serve(plan, { attempts: 1 });
  const question = { to: planner.name, id: 'many silent', text: 'plan' };
  await expect(user.ask(question)).rejects.toMatchObject(parked);
  const retry = async (...flags) => {
    await hasParked(planner);
    await hasPending(planner, 0);
    return ws.run(['job', question.id, '--retry', ...flags]);
  };
  expect((await retry()).stderr).toMatch(new RegExp(`9 children for ${writer.name} .* --anew ${writer.name}\n`));
  expect(await retry('--anew', 'nobody')).toMatchObject({ code: 64, stderr: expect.stringContaining(writer.name) });
  isMended = true;
  await succeed('down', 'delivery');
  await up();
  expect((await retry('--anew', writer.name)).stdout).toContain(`asked anew: 10 children for ${writer.name}`);
  expect(textOf(await user.ask(question))).toBe('11 parts');
  expect([payer.runs.length, writer.runs.length, planner.runs.length]).toEqual([1, 11 + 1 + 10, 3]);
});

it('--retry leaves the parked children of an answered request as they are', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  expert.serve(() => Promise.reject(new ParkNowError('the reason')));
  planner.serve((job) => passTo(expert)(job).catch(() => 'sorry'));
  await user.ask({ to: planner.name, id: 'apology', text: 'plan' });
  await hasPending(expert, 0);
  expect(await ws.run(['job', 'apology', '--retry'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('there is nothing to retry'),
  });
  expect((await expert.parked()).items).toMatchObject([{ reason: 'the reason' }]);
});

it('a parked child\'s error parks its parent at once inside any other error, but a handler\'s own "not now" counts', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  const wrappers = {
    cause: (cause) => new Error('outer', { cause: new TypeError('inner', { cause }) }),
    aggregate: (error) => new AggregateError([new Error('other'), error]),
    suppressing: (error) => new SuppressedError(error, new Error('other')),
    suppressed: (error) => new SuppressedError(new Error('other'), error),
    settled: (reason) => new Error('some failed', { cause: [{ status: 'rejected', reason }] }),
    circle: (error) => {
      const outer = new AggregateError([error]);
      return Object.assign(outer, { cause: outer });
    },
    later: (cause) => (planner.outcomes.includes('deferred') ? cause : new NotNowError('later', { cause })),
  };
  expert.serve(() => Promise.reject(new ParkNowError('no')));
  planner.serve((job) => passTo(expert)(job).catch((error) => Promise.reject(wrappers[textOf(job.message)](error))));
  for (const text of Object.keys(wrappers))
    await expect(user.ask({ to: planner.name, text })).rejects.toMatchObject(parked);
  expect(planner.runs).toEqual([...Object.keys(wrappers), 'later']);
});

it('asking with the id of a retried request waits for it, although the history and the broker have forgotten it', async () => {
  const [user, planner, payer] = await team('user', 'planner', 'payer');
  payer.serve(echo, { concurrency: 8 });
  const stop = planner.serve(
    async (job) => {
      const receipt = await passTo(payer)(job);
      return isOther(job) ? receipt : Promise.reject(new ParkNowError('later'));
    },
    { concurrency: 8 },
  );
  const question = { to: planner.name, id: 'forgotten', text: 'refund' };
  await expect(user.ask(question)).rejects.toMatchObject(parked);
  await traffic(user, planner, payer);
  await until(async () => !(await planner.thread(`to.${planner.name}`, question.id)).items.length, 'it is not trimmed');
  await stop();
  await succeed('down');
  await up();
  await succeed('job', question.id, '--retry');
  await hasPending(planner, 1);
  const reply = await user.ask(question, { onAsked: () => void planner.serve(passTo(payer)) });
  await hasPending(planner, 0);
  expect([textOf(reply), paid(payer)]).toEqual(['re refund', ['refund']]);
});

it('after a restore, a payer that printed nothing is not run again, and a running worker answers what has come back', async () => {
  const { payer, approver, finish } = await halfDone(() => '');
  const file = `${ws.root}/mesh.backup`;
  await succeed('backup', file);
  approver.serve(() => 'approved');
  await until(() => approver.outcomes.includes('confirmed'), 'it is not approved');
  await succeed('down');
  rmSync(`${ws.root}/.cotal`, { recursive: true });
  await succeed('restore', file, '--keep-credentials');
  await up();
  await hasPending(approver, 0);
  expect(approver.runs).toEqual(['refund', 'refund']);
  expect(await finish({ hasApprover: true })).toBe('no-reply, approved');
  expect(paid(payer)).toEqual(['refund']);
});
