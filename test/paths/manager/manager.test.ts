import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './manager.samples.ts';

provesPaths('manager', samples);
