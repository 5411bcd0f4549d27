import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './demand.samples.ts';

testPaths('demand', samples);
