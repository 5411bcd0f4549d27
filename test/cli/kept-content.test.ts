/** What a sender or a handler hands over arrives whole, or is refused. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { offices } from '../support/office.ts';

const { office, cotal, mesh } = offices();

it('a text that ends in a line end reaches a command, and comes back to ask, byte for byte', async () => {
  const { from, to } = await office();
  const texts = ['one\n', 'crlf\r\n', 'empty line\n\n', 'both\r\n\r\n', 'three\n\n\n'];
  const worker = cotal(['work', '--as', to, '--reply', '--limit', `${texts.length}`, '--', 'cat']);
  for (const text of texts) {
    const file = join(mesh().root, 'patch');
    writeFileSync(file, text);
    expect((await cotal(['ask', '--to', to, '--file', file, '--as', from]).ended).stdout).toBe(text);
  }
  await worker.ended;
});
