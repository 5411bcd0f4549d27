import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './lane.samples.ts';

provesPaths('lane', samples);
