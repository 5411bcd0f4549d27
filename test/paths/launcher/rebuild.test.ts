import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './rebuild.samples.ts';

provesPaths('rebuild', samples);
