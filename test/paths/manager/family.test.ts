import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './family.samples.ts';

provesPaths('family', samples);
