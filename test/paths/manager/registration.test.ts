import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './registration.samples.ts';

provesPaths('registration', samples);
