import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './lease.samples.ts';

provesPaths('lease', samples);
