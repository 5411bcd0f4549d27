import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './replacement.samples.ts';

provesPaths('replacement', samples);
