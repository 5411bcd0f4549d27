import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './client.samples.ts';

provesPaths('client', samples);
