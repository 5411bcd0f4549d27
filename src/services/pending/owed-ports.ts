/** What the answers about a member's pending posts read. */
import type { RoutingIndex } from '../../domain/writer/routing.ts';
import type { Clock, Copies, Entries, Rows } from '../ports.ts';
import type { ReaderReports } from '../presence/reader-reports.ts';
import type { Members } from '../reader/members/members.ts';

export interface OwedPorts {
  readonly rows: Rows;
  readonly entries: Entries;
  readonly copies: Copies;
  readonly index: RoutingIndex;
  readonly clock: Clock;
  /** The copies that a member may have at a time. */
  readonly window: number;
  readonly members: Pick<Members, 'find' | 'known' | 'of'>;
  readonly reports: ReaderReports;
}
