import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './demand.samples.ts';

provesPaths('demand', samples);
