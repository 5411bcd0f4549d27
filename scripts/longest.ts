/** `npm run generate -- longest` lists the test files that start first, by the times that runs on this machine have recorded. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { longestFiles, TIMES } from './counting.ts';

const LIST = 'test/longest.txt';

const files = longestFiles(TIMES, readFileSync(LIST, 'utf8').trim().split(/\s+/)).filter(existsSync);
writeFileSync(LIST, `${files.join('\n')}\n`);
process.stdout.write(`${LIST} has ${files.length} files\n`);
