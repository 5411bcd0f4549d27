/** `cotal ask --child`: asks for a child of the job that a worker's command is run for. */

import type { Agent, ChildOptions, DirectRequest, Message } from '../../client/client.ts';
import { type Parent, parentSchema } from '../../client/working/parent.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { memberKey } from '../../domain/names.ts';
import { readChildId } from '../../domain/wire/link.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';

/** @throws Plane3Error `child.no-run`. */
export function parentInRun(env: NodeJS.ProcessEnv): Parent {
  const parent = shaped(parentSchema, readJson(new TextEncoder().encode(env.COTAL_JOB)));
  if (parent !== undefined) return parent;
  throw new Plane3Error('child.no-run', { reason: 'this is no run of "cotal work" of 0.8.0 or later' });
}

/** A job that is a child itself may name its steps after its own id. */
export function mayBeChildOf({ link }: Parent, id: string): boolean {
  const stem = readChildId(id)?.stem;
  return stem !== undefined && stem !== readChildId(link.id)?.stem;
}

/** A command cannot count its equal questions, so without `--id` they are one step. */
export async function askChild(
  agent: Agent,
  parent: Parent,
  { id = '', ...request }: DirectRequest,
  options: ChildOptions,
): Promise<Message> {
  if (parent.member !== memberKey(agent.member)) {
    const reason = `the job is one of ${parent.link.above.at(-1)}, and this is another agent`;
    throw new Plane3Error('child.no-run', { reason });
  }
  try {
    return await agent.childrenOf(parent).ask({ ...request, id }, options);
  } catch (error) {
    const isParked = error instanceof Plane3Error && error.is('ask.unanswered') && error.facts.outcome === 'parked';
    throw isParked ? new Plane3Error('child.parked', { reason: error.message }) : error;
  }
}
