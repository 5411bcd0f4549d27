import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './hand-off.samples.ts';

provesPaths('hand-off', samples);
