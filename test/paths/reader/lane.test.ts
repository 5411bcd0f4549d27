import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './lane.samples.ts';

testPaths('lane', samples);
