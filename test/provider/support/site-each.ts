import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest';
import { Site } from './site.ts';
import type { Stage } from './stage.ts';

/** Opens a stage for the tests of a block, and gives each of them a site of its own on it. */
export function siteEach(open: () => Promise<Stage>, give: (site: Site) => void): void {
  let stage: Stage;
  let site: Site | undefined;
  beforeAll(async () => {
    stage = await open();
  });
  beforeEach(async () => {
    site = await Site.make(stage);
    give(site);
  });
  afterEach(() => site?.leave());
  afterAll(() => stage?.close());
}
