import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './child.samples.ts';

provesPaths('child', samples);
