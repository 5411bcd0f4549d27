import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './resumption.samples.ts';

testPaths('resumption', samples);
