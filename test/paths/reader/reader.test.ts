import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './reader.samples.ts';

provesPaths('reader', samples);
