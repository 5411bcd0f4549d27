import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './retirement.samples.ts';

provesPaths('retirement', samples);
