import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './name-wait.samples.ts';

testPaths('name-wait', samples);
