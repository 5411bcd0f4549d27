import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './rails.samples.ts';

provesPaths('rails', samples);
