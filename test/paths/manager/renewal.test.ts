import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './renewal.samples.ts';

provesPaths('renewal', samples);
