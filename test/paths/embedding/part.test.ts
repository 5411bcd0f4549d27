import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './part.samples.ts';

provesPaths('part', samples);
