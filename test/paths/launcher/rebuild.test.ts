import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './rebuild.samples.ts';

testPaths('rebuild', samples);
