import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './launcher.samples.ts';

provesPaths('launcher', samples);
