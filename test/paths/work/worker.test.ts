import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './worker.samples.ts';

testPaths('worker', samples);
