import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './work-stop.samples.ts';

provesPaths('work-stop', samples);
