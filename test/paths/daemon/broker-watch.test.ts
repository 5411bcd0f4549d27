import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './broker-watch.samples.ts';

provesPaths('broker-watch', samples);
