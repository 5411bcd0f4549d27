import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './adoption.samples.ts';

testPaths('adoption', samples);
