import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './inventory.samples.ts';

provesPaths('inventory', samples);
