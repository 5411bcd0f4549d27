/** Registers the acceptance lines for a stage, in the given variants. */
import { afterAll, beforeAll, describe, it } from 'vitest';
import { divided, roomy } from '../support/bounds.ts';
import type { Stage, StageOptions } from '../support/stage.ts';
import { bounded, type LineName, lines, scene, type VariantName } from './acceptance.ts';

const roomyLines = (Object.keys(lines) as LineName[]).filter((title) => !bounded.includes(title));

/** A line has short bounds only where it waits for them, so that a busy machine makes no healthy peer look silent. */
const kinds = [
  // No line waits for this one, and some wait with a socket that has not registered yet.
  {
    kind: 'provider timeouts',
    bounds: { ...divided, HOSTED_UNBOUND_MS: roomy.HOSTED_UNBOUND_MS },
    titles: bounded,
  },
  { kind: 'provider protocol', bounds: roomy, titles: roomyLines },
];

const situations: Record<VariantName, string> = {
  fresh: 'in normal operation',
  'after hibernation': 'when it hibernates between requests',
  'after a reset': 'restarted after a crash',
  'beside an old peer': 'with an old-protocol provider also connected',
};

export function acceptanceOver(
  name: string,
  open: (options: StageOptions) => Promise<Stage>,
  variants: readonly VariantName[],
): void {
  for (const { kind, bounds, titles } of kinds)
    describe(kind, () => {
      let stage: Stage;
      beforeAll(async () => {
        stage = await open({ bounds });
      });
      afterAll(() => stage?.close());
      for (const variant of variants)
        describe(`${name}, ${situations[variant]}`, () => {
          for (const title of titles)
            it(title, async () => {
              const made = await scene(stage, variant);
              try {
                await lines[title](made);
              } finally {
                await made.site.leave();
              }
            });
        });
    });
}
