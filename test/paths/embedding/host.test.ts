import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './host.samples.ts';

provesPaths('host', samples);
