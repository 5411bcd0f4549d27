/** Planted fault: the daemon treats a copy as confirmed once it is handed off, and removes it at once. */
import { ServingPeriod } from '../../services/daemon/period.ts';

const open = ServingPeriod.prototype.open;
ServingPeriod.prototype.open = function (this: ServingPeriod) {
  const { copies } = this.ports;
  const storeAll = copies.storeAll.bind(copies);
  copies.storeAll = async (of) => {
    const outcome = await storeAll(of);
    if (outcome.kind === 'stored') {
      const seqs = of.copies.map((_, i) => outcome.lastSeq - i);
      await copies.remove({ seqs });
    }
    return outcome;
  };
  return open.call(this);
};
