/** Tells a reader that found nothing why posts are pending all the same. */
export function heldNotice({ held, pending }: { held: number; pending: number }): string {
  const behind = pending > held ? `, and ${pending - held} more wait behind them` : '';
  return `${held === 1 ? '1 post is' : `${held} posts are`} put off or held by another reader${behind}`;
}

/**
 * Whether no post can come before one of those that are held is confirmed or goes back.
 * `blocked`: the daemon says that they fill the member's window.
 */
export const isAllHeld = ({
  held,
  pending,
  blocked,
}: {
  held: number;
  pending: number;
  blocked?: true | undefined;
}): boolean => held > 0 && (held >= pending || blocked === true);
