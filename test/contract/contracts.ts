import { copiesContract } from './copies.contract.ts';
import { entriesContract } from './entries.contract.ts';
import type { Fixture } from './fixture.ts';
import { leaseRowsContract } from './lease-rows.contract.ts';
import { outcomesContract } from './outcomes.contract.ts';
import { ownCopiesContract } from './own-copies.contract.ts';
import { postsContract } from './posts.contract.ts';
import { railsContract } from './rails.contract.ts';
import { restartContract } from './restart.contract.ts';
import { rowWatchContract } from './row-watch.contract.ts';
import { rowsContract } from './rows.contract.ts';

/** Every contract there is, over one fixture. */
export function keepsEveryContract(on: () => Fixture): void {
  for (const contract of [
    postsContract,
    entriesContract,
    copiesContract,
    ownCopiesContract,
    rowsContract,
    rowWatchContract,
    leaseRowsContract,
    railsContract,
    outcomesContract,
    restartContract,
  ]) {
    contract(on);
  }
}
