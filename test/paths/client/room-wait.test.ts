import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './room-wait.samples.ts';

provesPaths('room-wait', samples);
