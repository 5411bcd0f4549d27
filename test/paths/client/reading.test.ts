import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './reading.samples.ts';

provesPaths('reading', samples);
