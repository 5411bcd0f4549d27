import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './job-watch.samples.ts';

testPaths('job-watch', samples);
