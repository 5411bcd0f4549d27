import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './fanout.samples.ts';

provesPaths('fanout', samples);
