/** Runs the `sh` blocks of the manual as they are printed, with the test's values in place of the examples. */
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { anchorsOf } from './anchors.ts';
import type { Ran, Workstation } from './workstation.ts';

/** An IPv4 address that is not of this machine. */
const ELSEWHERE = /\b(?!127\.)\d{1,3}(\.\d{1,3}){3}\b/;

export class Runbook {
  readonly #left: { heading: string; script: string }[] = [];
  readonly #values: Readonly<Record<string, string>>;

  /**
   * @param link A page of docs/, or one of its main sections: `running.md#backup`.
   * @param values Text of the page → what to run in its place, such as `{ '10.0.0.1:4222': '127.0.0.1:40001' }`.
   */
  constructor(link: string, values: Readonly<Record<string, string>> = {}) {
    this.#values = values;
    const [page, anchor] = link.split('#');
    const whole = readFileSync(new URL(`../../docs/${page}`, import.meta.url), 'utf8');
    const text = anchor === undefined ? whole : whole.split(/^(?=## )/m).find((part) => anchorsOf(part)[0] === anchor);
    if (text === undefined) throw new Error(`the manual has no section ${link}`);
    let heading = '';
    for (const [, title, language, script = ''] of text.matchAll(/^#+ ([^\n]+)|^ *```(\w*)\n(.*?)^ *```/gms)) {
      heading = title ?? heading;
      if (language === 'sh') this.#left.push({ heading, script });
    }
  }

  /** The heading of each block that has not been run. A test expects none at its end. */
  get left(): string[] {
    return this.#left.map(({ heading }) => heading);
  }

  /** Runs the next block under this heading, which ends at the first command that fails. Default `cwd`: the root. */
  async run(
    heading: string,
    station: Workstation,
    {
      cwd = station.root,
      code = 0,
      values = {},
    }: { cwd?: string; code?: number; values?: Record<string, string> } = {},
  ): Promise<Ran> {
    const nth = this.#left.findIndex((block) => block.heading === heading);
    expect(nth, `no block is left under "${heading}", but under: ${this.left.join(', ')}`).not.toBe(-1);
    const script = Object.entries({ ...this.#values, ...values }).reduce(
      (text, [example, value]) => text.replaceAll(example, () => value),
      this.#left.splice(nth, 1)[0]?.script ?? '',
    );
    expect(script, 'an address of the page has no value in the test').not.toMatch(ELSEWHERE);
    const ran = await station.shell(script, cwd);
    expect(ran.code, `${script}\n${ran.stdout}${ran.stderr}`).toBe(code);
    return ran;
  }
}
