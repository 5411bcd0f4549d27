/** For a read that has found nothing more, while posts that were stored before it are not fanned out yet. */
export const BEHIND_NOTICE = 'the delivery daemon is behind, so posts that were already sent may still come';
