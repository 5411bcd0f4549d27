import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './reading.samples.ts';

testPaths('reading', samples);
