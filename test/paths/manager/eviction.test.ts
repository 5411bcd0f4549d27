import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './eviction.samples.ts';

provesPaths('eviction', samples);
