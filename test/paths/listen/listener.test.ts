import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './listener.samples.ts';

provesPaths('listener', samples);
