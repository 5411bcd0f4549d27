import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './restore.samples.ts';

provesPaths('restore', samples);
