import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './stop.samples.ts';

provesPaths('stop', samples);
