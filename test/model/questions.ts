/** An asker and the agent that it asks. Each question has to end with its own answer, or with an outcome that is true. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Agent, Surfaced } from '../../src/client/client.ts';
import type { Mesh } from './mesh.ts';
import { client } from './product.ts';

/** `hopeless` is parked until it is retried. `late` is confirmed first, and answered after the asker's next look. */
export type Kind = 'plain' | 'hopeless' | 'late';
export type Party = 'asker' | 'oracle';

interface Question {
  readonly id: string;
  readonly kind: Kind;
  /** `answered`, an outcome, or `abandoned`; undefined while it waits. */
  end?: string;
  stop: AbortController;
  isRetried?: true;
  wasParked?: true;
  /** It was purged, its recipient was retired, or a limit may have taken it. */
  mayBeGone: boolean;
  /** The evidence of its end may be lost too. */
  mayHang: boolean;
  wasCut: boolean;
}

const CUTS = ['kill', 'restart', 'down', 'limit'];
const REWINDS = ['restore', 'rebuild'];
const answerTo = (id: string): string => `re ${id}`.padEnd(id.endsWith('3') ? 20_000 : 0);

export class Questions {
  readonly #mesh: Mesh;
  readonly #agents = new Map<Party, Agent>();
  /** Those of the present asker. */
  readonly #all = new Map<string, Question>();
  #count = 0;
  #reading: { stop: AbortController; ended: Promise<void> } | undefined;
  #isLimited = false;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  async add(name: Party): Promise<void> {
    await this.#mesh.add(name, { direct: true });
    this.#agents.set(name, await this.#mesh.connect(name));
  }

  /** Called before every step. */
  note(step: string): void {
    this.#isLimited ||= step === 'limit';
    for (const each of this.#all.values()) {
      each.wasCut ||= CUTS.includes(step);
      each.mayBeGone ||= this.#isLimited || ['purgeQuestions', 'retireParty', ...REWINDS].includes(step);
      each.mayHang ||= REWINDS.includes(step) || (this.#isLimited && each.wasCut);
    }
  }

  /** Resolves once all are stored. */
  async ask(count: number, kind: Kind, isDaemonAway: boolean): Promise<void> {
    const facts = { kind, mayBeGone: this.#isLimited, mayHang: this.#isLimited && isDaemonAway, wasCut: isDaemonAway };
    const ids = Array.from({ length: count }, () => `q${++this.#count}`);
    for (const id of ids) this.#all.set(id, { id, ...facts, stop: new AbortController() });
    await Promise.all(ids.map((id) => this.#wait(this.#all.get(id))));
  }

  /** Asks with the same id until that is stored: the client may still be reconnecting. */
  #wait(question: Question): Promise<void> {
    const { id, stop } = Object.assign(question, { end: undefined, stop: new AbortController() });
    const attempt = (resolve: (failure?: string) => void): void => {
      let isStored = false;
      const onAsked = (): void => {
        isStored = true;
        resolve();
      };
      const options = { onAsked, signal: stop.signal, waitMs: 3_600_000 };
      this.#agents
        .get('asker')
        .ask({ to: 'oracle', id, text: id }, options)
        .then(
          (reply) => this.#ended(question, client.textOf(reply) === answerTo(id) ? 'answered' : 'a wrong answer'),
          (error) => {
            if (!isStored) resolve(`${id} is not stored: ${error}`);
            else if (!stop.signal.aborted) this.#ended(question, error.facts?.outcome ?? String(error));
          },
        );
    };
    return this.#mesh.until(() => new Promise(attempt));
  }

  #ended(question: Question, end: string): void {
    const { id, wasParked, isRetried, mayBeGone, mayHang } = Object.assign(question, { end });
    this.#mesh.note(`${id} ended: ${end}`);
    const isTrue = { answered: true, gone: mayBeGone, parked: wasParked && (!isRetried || mayHang) }[end];
    if (!isTrue) this.#mesh.faults.push(`the question ${id} ended with: ${end}`);
  }

  #abandon(question: Question): void {
    question.end ??= 'abandoned';
    question.stop.abort();
  }

  /** Retries the parked questions, and waits for them again. */
  async retry(): Promise<void> {
    await this.#mesh.as('oracle', async (oracle) => {
      for (const { key, msg } of (await oracle.parked()).items) {
        const question = this.#all.get(msg.id);
        if (question?.end !== 'parked') continue;
        question.isRetried = true;
        await oracle.retryParked(key);
        await this.#wait(question);
      }
    });
  }

  async retire(name: Party): Promise<void> {
    if (name === 'oracle') await this.pause();
    else for (const each of this.#all.values()) this.#abandon(each);
    if (name === 'asker') this.#all.clear();
    await this.#agents.get(name).close();
    await this.#mesh.cotal('agent', 'retire', name);
    await this.add(name);
    if (name === 'oracle') this.read();
  }

  /** The oracle reads until `pause`. */
  read(): void {
    const [oracle, stop] = [this.#agents.get('oracle'), new AbortController()];
    const loop = async (): Promise<void> => {
      for await (const post of oracle.read({ follow: true, signal: stop.signal })) {
        await this.#handle(oracle, post).catch((error) =>
          error.code === 'direct.unknown' ? post.confirm() : post.retryLater({ delayMs: 200 }),
        );
      }
    };
    this.#reading ??= {
      stop,
      ended: loop().catch((error) => void this.#mesh.faults.push(`the oracle failed: ${error}`)),
    };
  }

  async pause(): Promise<void> {
    this.#reading?.stop.abort();
    await this.#reading?.ended;
    this.#reading = undefined;
  }

  async #handle(oracle: Agent, post: Surfaced): Promise<unknown> {
    const { id } = post.message;
    const question = this.#all.get(id);
    const reply = () => oracle.reply(post.message, { id: `re-${id}`, text: answerTo(id) });
    if (question?.kind === 'hopeless' && !question.isRetried) {
      question.wasParked = true;
      return post.park('hopeless');
    }
    if (question?.kind !== 'late') return reply().then(post.confirm);
    await post.confirm();
    const isOver = (error): boolean => ['client.closed', 'direct.unknown'].includes(error.code);
    void (async () => {
      for (let ms = 3_500; !(await pause(ms).then(reply).catch(isOver));) ms = 200;
    })();
  }

  /** Afterwards every question has ended, and no answer that was returned is pending. */
  async settle(): Promise<void> {
    if (this.#count === 0) return;
    const [asker, all] = [this.#agents.get('asker'), [...this.#all.values()]];
    this.read();
    for (const each of all) if (each.mayHang) this.#abandon(each);
    await this.#mesh.withShortAckWait(this.#agents.get('oracle'), () =>
      this.#mesh.until(async () => {
        const open = all.filter(({ end }) => end === undefined).map(({ id }) => id);
        if (open.length > 0) return `${open.join(', ')} never ended`;
        for (let page = { items: [], after: 0, more: true }; page.more;) {
          page = await asker.peek({ after: page.after });
          for (const { replyTo, direct } of page.items.map(({ msg }) => msg)) {
            const question = this.#all.get(replyTo);
            if (question === undefined) return `the asker has a reply to ${replyTo}, which it has not asked`;
            if (question.end === 'answered' && !direct.outcome && !question.mayHang)
              return `the reply to ${replyTo} stays pending`;
          }
        }
      }),
    );
  }

  async close(): Promise<void> {
    for (const each of this.#all.values()) this.#abandon(each);
    await Promise.allSettled([this.pause(), ...[...this.#agents.values()].map((agent) => agent.close())]);
  }
}
