/** Keeps the note of a provider link up to date, from which `cotal doctor` knows it. */
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { ProviderLink } from '../../provider/link/link.ts';
import { ownLinkNote } from '../../services/local/workspace/link-notes.ts';
import type { Journal } from '../../services/ports.ts';
import type { Workspace } from '../shared/workspace.ts';
import { waitingAgents } from './link-exhibit.ts';

const EVERY_MS = 2_000;

/** Resolves when the link has ended. Only one that was stopped leaves no note. */
export async function keepNoted(link: ProviderLink, workspace: Workspace, journal: Journal): Promise<void> {
  const note = ownLinkNote(workspace);
  const waiting = waitingAgents(link.health, Date.now);
  let isTold = false;
  const write = (): void => {
    const { node, provider, connected, lastError, refused } = link.health();
    const why = lastError === null ? undefined : `${lastError.code}: ${lastError.message}`;
    try {
      note.write({ node, provider, connected, why, refused, waiting: waiting() });
      isTold = false;
    } catch (error) {
      if (!isTold) journal.tell('link.health-unwritten', { why: messageOf(error) });
      isTold = true;
    }
  };
  write();
  const timer = setInterval(write, EVERY_MS);
  const { end } = await link.ended;
  clearInterval(timer);
  if (end === 'stopped') note.remove();
  else write();
}
