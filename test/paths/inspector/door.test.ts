import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './door.samples.ts';

provesPaths('door', samples);
