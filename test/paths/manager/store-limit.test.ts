import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './store-limit.samples.ts';

provesPaths('store-limit', samples);
