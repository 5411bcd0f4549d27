import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './name-wait.samples.ts';

provesPaths('name-wait', samples);
