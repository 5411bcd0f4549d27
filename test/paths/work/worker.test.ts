import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './worker.samples.ts';

provesPaths('worker', samples);
