import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './rail-wait.samples.ts';

provesPaths('rail-wait', samples);
