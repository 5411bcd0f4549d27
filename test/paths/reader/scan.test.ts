import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './scan.samples.ts';

provesPaths('scan', samples);
