import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './credential.samples.ts';

provesPaths('credential', samples);
