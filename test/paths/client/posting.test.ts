import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './posting.samples.ts';

testPaths('posting', samples);
