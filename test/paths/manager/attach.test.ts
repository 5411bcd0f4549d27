import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './attach.samples.ts';

provesPaths('attach', samples);
