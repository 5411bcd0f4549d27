import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './provider-link.samples.ts';

provesPaths('provider-link', samples);
