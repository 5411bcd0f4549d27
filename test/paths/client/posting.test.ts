import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './posting.samples.ts';

provesPaths('posting', samples);
