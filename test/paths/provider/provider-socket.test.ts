import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './provider-socket.samples.ts';

provesPaths('provider-socket', samples);
