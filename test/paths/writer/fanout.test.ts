import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './fanout.samples.ts';

testPaths('fanout', samples);
