import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './reconnect-wait.samples.ts';

provesPaths('reconnect-wait', samples);
