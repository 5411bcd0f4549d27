import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './durable-membership.samples.ts';

provesPaths('durable-membership', samples);
