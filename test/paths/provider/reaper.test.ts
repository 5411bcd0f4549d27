import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './reaper.samples.ts';

provesPaths('reaper', samples);
