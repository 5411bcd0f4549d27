import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './inbox-call.samples.ts';

provesPaths('inbox-call', samples);
