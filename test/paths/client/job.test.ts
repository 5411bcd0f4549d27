import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './job.samples.ts';

testPaths('job', samples);
