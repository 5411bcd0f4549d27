import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './history-follow.samples.ts';

provesPaths('history-follow', samples);
