/** Tells a reader that found nothing why posts are pending all the same. */
export function heldNotice({ held, pending }: { held: number; pending: number }): string {
  const behind = pending > held ? `, and ${pending - held} more wait behind them` : '';
  return `${held === 1 ? '1 post is' : `${held} posts are`} put off or held by another reader${behind}`;
}

/** The number of copies that the daemon hands off to a member at a time. */
export const WINDOW = 256;

/** Whether no post can come before one of those that are held is confirmed or goes back. */
export const isAllHeld = ({ held, pending }: { held: number; pending: number }): boolean =>
  held > 0 && held >= Math.min(pending, WINDOW);
