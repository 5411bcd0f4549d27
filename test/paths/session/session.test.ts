import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './session.samples.ts';

provesPaths('session', samples);
