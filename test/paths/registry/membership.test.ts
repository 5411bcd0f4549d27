import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './membership.samples.ts';

testPaths('membership', samples);
