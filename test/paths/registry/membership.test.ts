import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './membership.samples.ts';

provesPaths('membership', samples);
