import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './work-pool.samples.ts';

testPaths('work-pool', samples);
