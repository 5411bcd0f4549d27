import { copiesContract } from './copies.contract.ts';
import { entriesContract } from './entries.contract.ts';
import type { Fixture } from './fixture.ts';
import { keptApartContract } from './kept-apart.contract.ts';
import { leaseRowsContract } from './lease-rows.contract.ts';
import { outcomesContract } from './outcomes.contract.ts';
import { ownCopiesContract } from './own-copies.contract.ts';
import { postsContract } from './posts.contract.ts';
import { railsContract } from './rails.contract.ts';
import { restartContract } from './restart.contract.ts';
import { rowWatchContract } from './row-watch.contract.ts';
import { rowsContract } from './rows.contract.ts';

/** The contracts of the ports that store or remove pending posts. `npm test` runs them on a real broker too. */
export function keepsStoreContracts(on: () => Fixture): void {
  for (const contract of [entriesContract, copiesContract, keptApartContract]) contract(on);
}

export function keepsOtherContracts(on: () => Fixture): void {
  for (const contract of [
    postsContract,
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

/** Every contract there is, over one fixture. */
export function keepsEveryContract(on: () => Fixture): void {
  keepsStoreContracts(on);
  keepsOtherContracts(on);
}
