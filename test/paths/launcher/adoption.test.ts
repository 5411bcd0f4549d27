import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './adoption.samples.ts';

provesPaths('adoption', samples);
