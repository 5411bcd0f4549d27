import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './intake.samples.ts';

provesPaths('intake', samples);
