import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './system.samples.ts';

provesPaths('system', samples);
