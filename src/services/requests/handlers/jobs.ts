/** Answers the operations on jobs: those that the caller has sent, and those that it runs. */
import type { jobOps } from '../../../domain/wire/ops/jobs.ts';
import { findCopies } from '../backlog/check-copy.ts';
import { confirmReplies } from '../backlog/confirm-posts.ts';
import { noKeys } from '../epoch-keys.ts';
import { admitChildren } from '../jobs/admit-children.ts';
import { checkJobs } from '../jobs/orphans.ts';
import { askTwice, findSent, sentStates, takeBack } from '../jobs/post-states.ts';
import { checkQuestion, confirmedQuestions } from '../jobs/questions.ts';
import { withFittingNotes } from '../jobs/reported-runs.ts';
import type { Handlers } from '../operation.ts';

export const jobHandlers: Handlers<typeof jobOps> = {
  postStates: {
    caller: 'lifecycle',
    keys: noKeys,
    answer: async (ports, sender, args, aside) => {
      const states = await askTwice(ports, aside, args.seqs, (seqs) => sentStates(ports, sender, { ...args, seqs }));
      return args.notes ? withFittingNotes(states, ports.maxPayload()) : states;
    },
  },
  findSent: { caller: 'lifecycle', keys: noKeys, answer: findSent },
  settlePosts: {
    caller: 'lifecycle',
    keys: noKeys,
    answer: (ports, sender, { to = '', seqs: all = [], replies }, aside) =>
      replies === undefined
        ? askTwice(ports, aside, all, (seqs) => ports.moving(to, () => takeBack(ports, sender, { to, seqs })))
        : confirmReplies(ports, sender.member, replies, aside),
  },
  checkJobs: { caller: 'member', keys: noKeys, answer: checkJobs },
  checkChildren: {
    caller: 'member',
    keys: noKeys,
    // A child job is wanted if the caller's copy of it is still stored, and all its ancestors are pending or parked.
    answer: async (ports, member, { children }, aside) => {
      const copies = await findCopies(ports, member, children);
      const jobs = children.filter((_, at) => copies.pending[at]);
      const checked = await checkJobs(ports, member, { jobs }, aside, ports.record.ofCopies(member, copies.held));
      const standings = new Map(jobs.map((job, at) => [job, checked.standings[at] ?? 'unknown']));
      return { standings: children.map((child) => standings.get(child) ?? 'unwanted') };
    },
  },
  confirmedQuestions: { caller: 'member', keys: noKeys, answer: confirmedQuestions },
  checkQuestion: { caller: 'principal', keys: noKeys, answer: checkQuestion },
  admitChildren: { caller: 'member', keys: noKeys, answer: admitChildren },
};
