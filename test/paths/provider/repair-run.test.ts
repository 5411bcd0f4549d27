import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './repair-run.samples.ts';

provesPaths('repair-run', samples);
