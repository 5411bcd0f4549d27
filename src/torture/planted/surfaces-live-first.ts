/** Planted fault: the client surfaces every live post before any copy, and expects no copy of it. */
import { LiveQueue } from '../../client/reading/live-queue.ts';

const add = LiveQueue.prototype.add;
LiveQueue.prototype.add = function (this: LiveQueue, key, post, delayMs): void {
  add.call(this, key, { ...post, copy: 'precedes' }, delayMs);
};
