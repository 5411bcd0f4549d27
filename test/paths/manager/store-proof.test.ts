import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './store-proof.samples.ts';

provesPaths('store-proof', samples);
