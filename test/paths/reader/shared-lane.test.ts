import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './shared-lane.samples.ts';

provesPaths('shared-lane', samples);
