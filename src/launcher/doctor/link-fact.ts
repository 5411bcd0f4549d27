/** Checks the provider links that deliver to this workspace, by their notes. */
import { messageOf } from '../../domain/errors/catalogue.ts';
import { terminalText } from '../../domain/terminal-text.ts';
import { type LinkNote, linkNotes } from '../../services/local/workspace/link-notes.ts';
import { type Fact, fact } from './fact.ts';

const NAME = 'hosted.links';
/** As in the alert `Plane3LinkStuck`. */
const STUCK_MS = 300_000;

/** None if the workspace has no link. */
export function linkFacts(workspace: { root: string; space: string }, nowMs: number = Date.now()): Fact[] {
  try {
    const links = linkNotes(workspace).map((note) => ({ node: note.node, trouble: troubleOf(note, nowMs) }));
    if (links.length === 0) return [];
    const words = links.map(({ node, trouble }) => `${node}: ${trouble ?? 'connected'}`).join('; ');
    const isWell = links.every(({ trouble }) => trouble === null);
    return [fact(NAME, isWell, { links }, terminalText(words))];
  } catch (error) {
    return [fact(NAME, null, null, `unknown: ${messageOf(error)}`)];
  }
}

function troubleOf({ isRunning, connected, why, refused, waiting, path }: LinkNote, nowMs: number): string | null {
  const cause = why === undefined ? '' : ` (${why})`;
  if (!isRunning) return `its link has ended${cause}, as noted in ${path}`;
  if (!connected) return `not connected${cause}`;
  const troubles = [
    ...refused.map(({ agent, code }) => `the server refuses ${agent} (${code})`),
    ...waiting
      .filter(({ since }) => nowMs - since > STUCK_MS)
      .map(({ agent, since }) => `${agent} has acknowledged nothing for ${Math.floor((nowMs - since) / 60_000)} min`),
  ];
  return troubles.length === 0 ? null : troubles.join(', ');
}
