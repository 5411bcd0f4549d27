import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './work-pool.samples.ts';

provesPaths('work-pool', samples);
