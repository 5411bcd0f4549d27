import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './timer-writer.samples.ts';

provesPaths('timer-writer', samples);
