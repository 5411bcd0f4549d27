/** `npm run generate -- longest` lists the test files that start first, with the seconds that runs on this machine have recorded. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { longestFiles, TIMES } from './counting.ts';

const LIST = 'test/longest.txt';

const rows = longestFiles(TIMES, readFileSync(LIST, 'utf8')).split('\n');
const files = rows.filter((row) => existsSync(row.split('\t')[1] ?? ''));
writeFileSync(LIST, `${files.join('\n')}\n`);
process.stdout.write(`${LIST} has ${files.length} files\n`);
