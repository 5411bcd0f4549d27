import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './member.samples.ts';

provesPaths('member', samples);
