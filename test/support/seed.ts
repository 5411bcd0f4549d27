/** Property tests draw the same inputs in every run, unless `FC_SEED` names another seed. */
import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.FC_SEED ?? 1) });
