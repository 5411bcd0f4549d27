import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './provider-agent.samples.ts';

provesPaths('provider-agent', samples);
