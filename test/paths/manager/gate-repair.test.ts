import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './gate-repair.samples.ts';

provesPaths('gate-repair', samples);
