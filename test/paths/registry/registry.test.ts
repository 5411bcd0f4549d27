import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './registry.samples.ts';

provesPaths('registry', samples);
