import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './daemon.samples.ts';

provesPaths('daemon', samples);
