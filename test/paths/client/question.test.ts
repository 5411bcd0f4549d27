import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './question.samples.ts';

provesPaths('question', samples);
